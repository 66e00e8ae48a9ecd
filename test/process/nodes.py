"""Real `rollcall node` and `rollcall gateway` processes for tests in Python."""
import contextlib
import itertools
import json
import socket
import subprocess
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


class NodeProcess:
    """Starts the command, and waits until it is ready. A `with` statement kills it at the end."""

    def __init__(self, *command, log="/dev/null", **popen_options):
        if not any(str(x).startswith("--listen") for x in command):
            command += (f"--listen=127.0.0.1:{free_port()}",)
        self.log = log
        with open(log, "w", encoding="utf-8") as file:
            self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=file,
                                            text=True, **popen_options)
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
        print(json.dumps({"op": op, **fields}), file=self.process.stdin, flush=True)
        return self.event(None)

    def get(self, path, address=None, **headers):
        """Returns the status and the body. The default address is that of --health."""
        request = urllib.request.Request(f"http://{address or self.health}{path}", headers=headers)
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=60) as response:
                return response.status, response.read().decode()
        except urllib.error.HTTPError as error:
            return error.code, error.read().decode()

    def text(self):
        with open(self.log, encoding="utf-8") as file:
            return file.read()
