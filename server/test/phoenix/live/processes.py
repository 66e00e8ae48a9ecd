"""Erlang nodes, rollcall nodes and bridges on loopback, with an epmd of their own."""

import contextlib
import json
import os
import queue
import secrets
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[4] / "test/support"))
import nodes  # noqa: E402
from proxy import Proxy, spawn  # noqa: E402

TIMEOUT_S = 60


def wait_for(read, expected, timeout_s=TIMEOUT_S):
    deadline = time.monotonic() + timeout_s
    while (actual := read()) != expected:
        assert time.monotonic() < deadline, f"expected {expected}\n but got {actual}"
        time.sleep(0.1)


class Tunnel(Proxy):
    """Forwards to epmd, and replaces the port of each Erlang node with a port that forwards to it."""

    def __init__(self, epmd_port, dial_delay_s):
        super().__init__()
        self.dial_delay_s, self.ports = dial_delay_s, {}
        self.epmd_port = self.listen(epmd_port, self.look_up)

    def look_up(self, client, epmd):
        time.sleep(self.dial_delay_s)
        spawn(self.copy, client, epmd)
        response = epmd.recv(1024, socket.MSG_WAITALL)
        if response.startswith(b"w\0"):  # The node exists, and its port follows.
            port = int.from_bytes(response[2:4], "big")
            if port not in self.ports:
                self.ports[port] = self.listen(port)
            response = response[:2] + self.ports[port].to_bytes(2, "big") + response[4:]
        client.sendall(response)


class Process(nodes.Process):
    """A program that replies to each line of its input."""

    def __init__(self, site, name, command, **variables):
        super().__init__(*command, env=site.environment | variables, cwd=site.directory, errors="replace",
                         stderr=subprocess.PIPE)
        site.enter_context(self)
        site.processes.append(self)
        self.name, self.log, self.diffs, self.replies = name, [], [], queue.Queue()
        for stream in self.stdout, self.stderr:
            spawn(self.read, stream)

    def read(self, stream):
        for line in stream:
            if line.startswith(("= ", '{"ok"', '{"error"', '{"event":"ready"')):
                self.replies.put(json.loads(line.removeprefix("= ")))
            elif line.startswith('{"event":"diff"'):
                self.diffs.append(json.loads(line))
            else:
                self.log.append(line)

    def ask(self, line, timeout_s=TIMEOUT_S):
        self.send(line)
        return self.replies.get(timeout=timeout_s)

    def logged(self, *words):
        return any(all(word in line for word in words) for line in self.log)


class App(Process):
    def __init__(self, site, name, ticktime_s=60):
        name += "@127.0.0.1"
        flags = (f"-noshell -name {name} -setcookie {site.cookie} -start_epmd false +S 1 +sbwt none +sbwtdcpu none "
                 f"+sbwtdio none -kernel inet_dist_use_interface {{127,0,0,1}} net_ticktime {ticktime_s} "
                 f"-run app main {site.pool_size} {site.down_period_s * 1000}")
        super().__init__(site, name, ["erl", "-pa", *site.code_path, *flags.split()])
        self.ask("ok")


class Node(Process):
    def __init__(self, site, name, *options, command="node", program=None, **variables):
        super().__init__(site, name, [
            program or site.program, command, f"--name={name}", f"--cluster-name={site.cookie}",
            "--listen=127.0.0.1:0", "--health=127.0.0.1:0", "--stop-delay=0s", "--alone-after=60s",
            f"--link-grace={site.link_grace_s}s", "--broadcast-period=200ms", f"--down-period={site.down_period_s}s",
            *site.node_options, *options], **variables)
        self.addresses = self.replies.get(timeout=TIMEOUT_S)
        wait_for(lambda: self.logged("caught_up"), True)

    def op(self, op, **fields):
        reply = self.ask(json.dumps({"op": op, "as": "user", **fields}))
        assert reply.get("ok"), reply
        return reply

    def get(self, path):
        return nodes.http_get(self.addresses["health"], path)


class Bridge(Node):
    """Is configured only with the first Erlang node, even after that node has been replaced."""

    def __init__(self, site, name, seed, *options, program=None, cookie=None, dial_delay_s=0, **settings):
        self.tunnel = Tunnel(int(site.environment["ERL_EPMD_PORT"]), dial_delay_s)
        site.callback(self.tunnel.close)
        (site.directory / name).write_text(cookie or site.cookie)
        settings = {"erlang_name": f"{name}@127.0.0.1", "erlang_node": "app1@127.0.0.1", "pubsub": "PS",
                    "phoenix_tracker": "TR", "phoenix_pool_size": site.pool_size, **settings}
        super().__init__(
            site, name, f"--seed={seed.addresses['listen']}", f"--erlang-cookie-file={name}",
            *(f"--{option.replace('_', '-')}={value}" for option, value in settings.items()),
            "--phoenix-broadcast-period=200ms", f"--phoenix-down-period={site.down_period_s}s",
            "--to-phoenix=room:*", "--from-phoenix=room:*", "--from-phoenix=bulk:*", *options,
            command="phoenix", program=program, ERL_EPMD_PORT=str(self.tunnel.epmd_port))

    def wait_until_ready(self):
        wait_for(lambda: json.loads(self.get("/ready")[1]), {"ready": True})

    def wait_until_unready(self, reason):
        wait_for(lambda: reason if reason in (body := self.get("/ready")[1]) else body, reason)

    def counter(self, name):
        return self.op("stats")["phoenix"][name]


class Site(contextlib.ExitStack):
    """Owns the processes of one scenario."""

    def __init__(self, program, code_path, pool_size):
        super().__init__()
        self.program, self.code_path, self.pool_size = program, code_path, pool_size
        self.down_period_s, self.link_grace_s, self.node_options, self.processes = 600, 1, [], []
        self.directory = Path(self.enter_context(tempfile.TemporaryDirectory()))
        self.cookie = "c" + secrets.token_hex(8)
        # Holding the port keeps other tests from getting it. epmd can still listen on it.
        reservation = self.enter_context(socket.socket())
        reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reservation.bind(("127.0.0.1", 0))
        self.environment = {**os.environ, "HOME": str(self.directory),
                            "ERL_EPMD_PORT": str(reservation.getsockname()[1])}

    def start_epmd(self):
        self.enter_context(nodes.Process("epmd", "-address", "127.0.0.1", env=self.environment))
        wait_for(lambda: subprocess.run(["epmd", "-names"], env=self.environment, capture_output=True).returncode, 0)
