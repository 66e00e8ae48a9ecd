"""Starts real processes, such as `rollcall node`, for the tests and benchmarks in Python."""
import contextlib
import itertools
import json
import socket
import subprocess
import threading
import urllib.error
import urllib.request

PORTS_PER_BLOCK = 250


def port_block():
    """Yields the ports of this process in turn. As in relay.cpp, a UDP socket at the first one holds the block."""
    with socket.socket(type=socket.SOCK_DGRAM) as claim:
        for first in range(20_000, 32_500, PORTS_PER_BLOCK):
            with contextlib.suppress(OSError):
                claim.bind(("127.0.0.1", first))
                yield from itertools.cycle(range(first, first + PORTS_PER_BLOCK))
    raise RuntimeError("every block of test ports is taken: run fewer tests at once")


PORTS = port_block()


def free_port():
    """Returns a port that the nodes of other tests do not dial."""
    for port in itertools.islice(PORTS, PORTS_PER_BLOCK):
        with contextlib.suppress(OSError), socket.create_server(("127.0.0.1", port)):
            return port
    raise RuntimeError("every port of this test's block is in use")


def http_get(address: str, path: str, **headers: str) -> tuple[int, str]:
    """Returns the status and the body."""
    request = urllib.request.Request(f"http://{address}{path}", headers=headers)
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=60) as response:
            return response.status, response.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()


class Process(subprocess.Popen):
    """A program that reads and prints lines. A `with` statement kills it at the end."""

    def __init__(self, *command: object, **popen_options: object) -> None:
        super().__init__(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, **popen_options)

    def __exit__(self, *_: object) -> None:
        self.kill()
        self.wait()

    def send(self, *words: object) -> None:
        print(*words, file=self.stdin, flush=True)

    def receive(self, timeout_s: float) -> str:
        """Returns the next line, or "" if the program has exited. Kills a program that stays silent."""
        watchdog = threading.Timer(timeout_s, self.kill)
        watchdog.start()
        try:
            return self.stdout.readline().strip()
        finally:
            watchdog.cancel()


class NodeProcess:
    """Starts the command, and waits until it is ready. A `with` statement kills it at the end."""

    def __init__(self, *command, log="/dev/null", **popen_options):
        if not any(str(x).startswith("--listen") for x in command):
            command += (f"--listen=127.0.0.1:{free_port()}",)
            # It is to behave as a node on port 0, which waits for no peers unless it has seeds.
            if not any(str(x).startswith(("--seed", "--alone-after", "--config")) for x in command):
                command += ("--alone-after=0ms",)
        self.log = log
        with open(log, "w", encoding="utf-8") as file:
            self.process = Process(*command, stderr=file, **popen_options)
        self.started = self.event("ready")
        self.address, self.health = self.started["listen"], self.started.get("health")
        self.seed = f"--seed={self.address}"

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.kill()

    def kill(self):
        self.process.kill()
        self.process.wait()

    def event(self, name):
        """Discards the output up to this event, and returns it. For None, returns the next reply."""
        for line in map(json.loads, self.process.stdout):
            if line.get("event") == name:
                return line
        raise RuntimeError(f"a node has exited: {self.process.args}\n{self.text()}")

    def ask(self, op, **fields):
        self.process.send(json.dumps({"op": op, **fields}))
        return self.event(None)

    def get(self, path, address=None, **headers):
        """Returns the status and the body. The default address is that of --health."""
        return http_get(address or self.health, path, **headers)

    def text(self):
        with open(self.log, encoding="utf-8") as file:
            return file.read()
