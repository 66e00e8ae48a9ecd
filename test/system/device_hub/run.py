#!/usr/bin/env python3
"""Takes three processes of examples/device_hub and 100 devices through deploys and faults, on loopback.
Then it tries the limits of one hub.

    run.py PROGRAM [CASE...]
"""
import asyncio
import collections
import contextlib
import http.client
import itertools
import json
import os
import random
import re
import signal
import struct
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from socket import SO_LINGER, SOL_SOCKET

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "support"))
from nodes import free_port  # noqa: E402

PATIENCE_S = 90
CLOSED = (OSError, asyncio.IncompleteReadError)
MAX_CONNECTIONS, MAX_REFUSED, MAX_BYTES = 900, 50, 65536
POST = "POST /devices/pump0 HTTP/1.1\r\nHost: hub\r\n"
CHUNKED = POST + "Transfer-Encoding: chunked\r\n\r\n"
serial = itertools.count()


async def until(what, measure, wanted=True):
    deadline = time.monotonic() + PATIENCE_S
    while True:
        value = measure()
        value = await value if asyncio.iscoroutine(value) else value
        if value == wanted:
            return
        assert time.monotonic() < deadline, f"{what}: {value} instead of {wanted}"
        await asyncio.sleep(0.05)


async def read_response(reader):
    head = (await reader.readuntil(b"\r\n\r\n")).decode()
    size = int(re.search(r"Content-Length: (\d+)", head)[1])
    return int(head.split()[1]), (await reader.readexactly(size)).decode()


class Hub:
    """One process of the server."""

    def __init__(self, name, options):
        self.name, self.port, self.is_stopping = name, free_port(), False
        self.log = tempfile.NamedTemporaryFile("a")
        self.process = subprocess.Popen(
            [sys.argv[1], f"--rollcall.node-name={name}", f"--hub.port={self.port}", *options], stderr=self.log)

    def output(self):
        return Path(self.log.name).read_text(errors="replace")

    def reports(self):
        return re.findall(r"^(pump\d+) is (\w+)\n", self.output(), re.M)

    def descriptors(self):
        return len(os.listdir(f"/proc/{self.process.pid}/fd"))

    async def send_raw(self, text):
        reader, writer = await asyncio.open_connection("127.0.0.1", self.port)
        writer.write(text.encode("latin-1"))
        return reader, writer

    async def send(self, request, body="", headers=""):
        head = f"{request} HTTP/1.1\r\nHost: hub\r\nContent-Length: {len(body)}\r\n{headers}\r\n"
        return await self.send_raw(head + body)

    async def http(self, request, body=""):
        """Returns the status and the body. The status is None if the connection fails."""
        with contextlib.suppress(*CLOSED):
            reader, writer = await self.send(request, body)
            with contextlib.closing(writer):
                return await read_response(reader)
        return None, ""

    async def readiness(self):
        assert self.process.poll() is None, f"{self.name} has exited with {self.process.returncode}"
        return (await self.http("GET /ready"))[0]

    async def devices(self):
        status, body = await self.http("GET /devices")
        assert status == 200, (self.name, status)
        return sorted((x["device"], x["node"], x["status"]) for x in json.loads(body))

    async def stop(self, how=signal.SIGTERM):
        """Keeps repeating the signal, so that some arrive during the drain."""
        self.is_stopping = True
        deadline = time.monotonic() + PATIENCE_S
        while self.process.poll() is None and time.monotonic() < deadline:
            self.process.send_signal(how)
            await asyncio.sleep(0.002)
        assert self.process.returncode == (0 if how == signal.SIGTERM else -how), (self.name, self.process.returncode)


class WebSocket:
    """A client for short text frames."""

    @classmethod
    async def dial(cls, hub, device):
        self = cls()
        self.hub = hub
        self.reader, self.writer = await hub.send(
            f"GET /connect/{device}", headers="Upgrade: websocket\r\nConnection: Upgrade\r\n"
            "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: cm9sbGNhbGwtZXhhbXBsZQ==\r\n")
        return self

    async def is_greeted(self):
        with contextlib.suppress(*CLOSED):
            return b" 101 " in await self.reader.readuntil(b"\r\n\r\n") and await self.receive() == "hello"
        return False

    async def receive(self):
        """Returns None when the connection is closed."""
        with contextlib.suppress(*CLOSED):
            kind, size = await self.reader.readexactly(2)
            if kind == 0x81:
                return (await self.reader.readexactly(size)).decode()
        self.writer.close()
        return None

    def send(self, line):
        self.writer.write(bytes([0x81, 0x80 | len(line), 1, 1, 1, 1, *(x ^ 1 for x in line.encode())]))


class Device:
    """Reconnects when its hub stops. It leaves its earlier connections open, as a dead network would."""

    def __init__(self, site, name):
        self.site, self.name, self.socket, self.status = site, name, None, None

    def report(self, word="status"):
        self.status = f"s{next(serial)}"
        self.socket.send(f"{word} {self.status}")

    async def connect(self, hubs=None):
        self.socket = None
        while True:
            with contextlib.suppress(*CLOSED):
                socket = await WebSocket.dial(random.choice(hubs or [*self.site.hubs.values()]), self.name)
                if await socket.is_greeted():
                    break
                socket.writer.close()
            await asyncio.sleep(0.05)
        self.socket = socket
        self.report("hello")
        self.site.spawn(self.serve(socket))

    async def serve(self, socket):
        while line := await socket.receive():
            command = line.removeprefix("run ")
            self.site.runs[command] += 1
            assert self.site.runs[command] == 1, f"{command} ran twice"
            if socket is self.socket:
                socket.send(f"done {command} by {self.name}")
        if socket is self.socket:
            assert socket.hub.is_stopping, f"the live session of {self.name} was evicted"
            await self.connect()


class Site:
    """The hubs, the devices, and the operators who send commands all the time."""

    def __init__(self):
        self.addresses = {name: f"127.0.0.1:{free_port()}" for name in "abc"}
        self.options = ["--hub.heartbeat=10min", "--hub.drain=10min"]
        self.hubs, self.started, self.tasks = {}, [], []
        self.devices = [Device(self, f"pump{i}") for i in range(100)]
        self.runs = collections.Counter()
        self.failure = asyncio.get_running_loop().create_future()

    def spawn(self, work):
        def finish(task):
            if not task.cancelled() and task.exception() and not self.failure.done():
                self.failure.set_exception(task.exception())
        self.tasks.append(asyncio.create_task(work))
        self.tasks[-1].add_done_callback(finish)
        return self.tasks[-1]

    def launch(self, name):
        seeds = json.dumps([*self.addresses.values()])
        self.hubs[name] = Hub(name, [f"--rollcall.listen={self.addresses[name]}", f"--rollcall.seeds={seeds}",
                                     *self.options])
        self.started.append(self.hubs[name])
        return self.hubs[name]

    async def start(self, names):
        for hub in [self.launch(name) for name in names]:
            await until(f"the readiness of {hub.name}", hub.readiness, 200)

    async def open(self):
        await self.start("abc")
        await asyncio.gather(*(x.connect([self.hubs["a"]]) for x in self.devices))
        await self.check()
        for _ in range(8):
            self.spawn(self.operate())

    async def open_one(self):
        """Starts one hub with one device."""
        del self.devices[1:]
        self.addresses = {"a": self.addresses["a"]}
        await self.start("a")
        await self.devices[0].connect()
        await self.check()
        return self.hubs["a"]

    async def command(self, device):
        """Retries for as long as the hubs say that this is safe. Returns whether it got the result."""
        text = f"c{next(serial)}"
        while True:
            status, body = await random.choice([*self.hubs.values()]).http(f"POST /devices/{device.name}", text)
            if status != 503:
                assert status in (502, None) or (status, body) == (200, f"{text} by {device.name}"), (status, body)
                return status == 200
            await asyncio.sleep(0.05)

    async def operate(self):
        while True:
            await self.command(random.choice(self.devices))
            await asyncio.sleep(0.05)

    async def check(self):
        """Each hub must list each device once, and report its status. Each device must take commands."""
        await until("the connections", lambda: all(x.socket and not x.socket.hub.is_stopping for x in self.devices))
        for hub in self.hubs.values():
            await until(f"the list of {hub.name}", hub.devices,
                        sorted((x.name, x.socket.hub.name, x.status) for x in self.devices))
            await until(f"the board of {hub.name}", lambda: dict(hub.reports()),
                        {x.name: x.status for x in self.devices})
        await asyncio.gather(*(until("a command", lambda x=x: self.command(x)) for x in self.devices))


async def rolling_deploys(site):
    site.options += ["--rollcall.link-timeout=25s", "--rollcall.link-grace=25s"]  # A busy machine is no fault.
    await site.open()
    for name in "abcabc":
        for device in site.devices:
            device.report()
        await site.hubs[name].stop()
        await site.start(name)
        await site.check()
        offline = {device for hub in site.started for device, status in hub.reports() if status == "offline"}
        assert not offline, f"{len(offline)} devices went offline in the deploy of {name}"


async def crashes(site):
    await site.open()
    for name in "ab":
        await site.hubs[name].stop(signal.SIGKILL)
        await site.start(name)
        await site.check()
    await site.hubs.pop("c").stop(signal.SIGKILL)
    await site.check()


async def freezes(site):
    await site.open()
    frozen, *others = site.hubs.values()
    for is_detected in (False, True):
        await asyncio.gather(*(x.connect([frozen]) for x in site.devices))
        await site.check()
        # Of the devices that give up, some have just been greeted, and some wait to be accepted. The last 25 stay.
        greeted = [await WebSocket.dial(frozen, x.name) for x in site.devices[:25]]
        assert all([await x.is_greeted() for x in greeted])
        frozen.process.send_signal(signal.SIGSTOP)
        for device, socket in zip(site.devices, greeted):
            device.socket = None
            socket.send("hello stale")
        waiting = [await WebSocket.dial(frozen, x.name) for x in site.devices[25:50]]
        for hub in others if is_detected else []:
            await until("the leaves of the frozen hub", hub.devices, [])
        await asyncio.gather(*(x.connect(others) for x in site.devices[:75]))
        for device in site.devices[75:]:
            device.report()
        frozen.process.send_signal(signal.SIGCONT)
        assert all([await x.is_greeted() for x in waiting])
        await asyncio.gather(*(device.serve(socket) for device, socket in zip(site.devices, greeted)))
        await site.check()


async def reconnect_storm(site):
    async def flap(device):
        for _ in range(6):
            if random.random() < 0.5:
                device.socket.writer.close()
            await device.connect()
    await site.open()
    await asyncio.gather(*map(flap, site.devices))
    await site.check()


async def broken_connections(site):
    """More connections than the hub's limit end without a close frame."""
    await site.start("a")
    for i in range(2000):
        socket = await WebSocket.dial(site.hubs["a"], f"pump{i}")
        assert await socket.is_greeted()
        if i >= 1000:  # The hub's close frame then fails.
            socket.send("hello idle")
            socket.send("bye")
        socket.writer.close()
    await site.hubs["a"].stop()


async def signal_before_readiness(site):
    await site.start("b")
    site.hubs["b"].process.send_signal(signal.SIGSTOP)  # The next hub waits for this seed.
    hub = site.launch("a")

    async def listens():
        return await hub.readiness() is not None
    await until("the server", listens)
    is_served = await (await WebSocket.dial(hub, "pump0")).is_greeted() or (await hub.http("GET /devices"))[0] == 200
    assert not is_served or await hub.readiness() == 200
    hub.process.terminate()
    site.hubs["b"].process.send_signal(signal.SIGCONT)
    await until("the exit", lambda: hub.process.poll() is not None)
    assert hub.process.returncode == 0, hub.process.returncode


async def silent_device_and_impatient_clients(site):
    site.options = ["--hub.heartbeat=300ms"]
    await site.start("ab")
    hub = site.hubs["a"]
    assert (await hub.http("POST /devices/pump0", "caf\xe9"))[0] == 400

    async def send_and_hang_up():
        while True:
            _, writer = await hub.send("POST /devices/pump0", "start")
            await asyncio.sleep(0.05)
            writer.close()
    socket = await WebSocket.dial(hub, "pump0")
    await socket.is_greeted()
    socket.send("hello idle")
    commands = site.spawn(send_and_hang_up())
    while await socket.receive():
        pass
    commands.cancel()
    await until("the leave", hub.devices, [])
    await hub.stop()


async def ordinary_requests(site):
    hub = await site.open_one()
    for i in range(MAX_CONNECTIONS + 50):
        reader, writer = await hub.send_raw(f"{CHUNKED}2\r\ngo\r\n3;note=x\r\n{i:03}\r\n0\r\n\r\n")
        assert await read_response(reader) == (200, f"go{i:03} by pump0")
        writer.close()

    reader, writer = await hub.send_raw(POST + "Expect: 100-continue\r\nContent-Length: 4\r\n\r\n")
    assert await reader.readuntil(b"\r\n\r\n") == b"HTTP/1.1 100 Continue\r\n\r\n"
    writer.write(b"stop" b"HEAD /nothing HTTP/1.1\r\n\r\n" b"GET /ready HTTP/1.0\r\n\r\n")
    assert await read_response(reader) == (200, "stop by pump0")
    assert b" 404 " in await reader.readuntil(b"\r\n\r\n")
    assert (await reader.read()).startswith(b"HTTP/1.0 200 ")

    for request, status in {"POST /devices/pump%30": 200, "GET /devices?page[size]=5": 200, "GET http://hub/ready": 200,
                            "POST /devices/pump%3": 400, "GET /connect/pump0": 400, "PATCH /devices/pump0": 404,
                            "POST /devices/": 404, "POST /devices/pump0/x": 404}.items():
        assert (await hub.http(request))[0] == status, request
    for command, status in {"x" * MAX_BYTES: 503, "caf\xc3\xa9 \xf0\x9f\x8d\xb5": 503, "\xc0\x80": 400,
                            "\xed\xa0\x80": 400, "\xf4\x90\x80\x80": 400}.items():
        assert (await hub.http("POST /devices/absent", command))[0] == status, command[:20]

    second = subprocess.run([sys.argv[1], "--rollcall.node-name=b", f"--hub.port={hub.port}"], text=True,
                            capture_output=True, timeout=PATIENCE_S)
    assert second.returncode == 1 and "--hub.port" in second.stderr, second


async def send_bad_connections(site, kinds):
    """Opens 2,000 connections. Their clients never close them, so the hub must do that, and go on serving."""
    hub = await site.open_one()
    before = hub.descriptors()
    kinds = itertools.cycle(kinds)
    for count in (700, 700, 600):
        writers = []
        for text, status in itertools.islice(kinds, count):
            reader, writer = await hub.send_raw(text)
            writers.append(writer)
            if status:
                assert (got := await read_response(reader))[0] == status, (text[:100], got)
        await site.check()  # Now the hub has accepted them all.
        await until("the sockets that are left", lambda: max(hub.descriptors() - before, 0), 0)
        for writer in writers:
            writer.close()
    await site.check()


async def oversized_requests(site):
    filler = "x" * (MAX_BYTES + 1)
    await send_bad_connections(site, [
        (f"{POST}Content-Length: {len(filler)}\r\n\r\n{filler}", 413),
        (f"{POST}Content-Length: {2**60}\r\n\r\n", 413),
        (CHUNKED + f"1000\r\n{filler[:0x1000]}\r\n" * 17, 413),
        (f"{POST}Cookie: {filler * 2}", 431),
        (f"{CHUNKED}2\r\ngo\r\n0\r\nX-Note: {filler}\r\n\r\n", 400),
        (f"{CHUNKED}1;{filler * 2}", 400)])


async def malformed_requests(site):
    await send_bad_connections(site, [(text, 400) for text in (
        "\x16\x03\x01\x02\r\n\r\n", "GET / HTTP/9.9\r\n\r\n", "GET /%zz HTTP/1.1\r\n\r\n", POST + "no colon\r\n\r\n",
        POST + "Content-Length: -1\r\n\r\n", POST + "Transfer-Encoding: gzip\r\n\r\n", CHUNKED + "zz\r\n",
        "GET /connect/pump0 HTTP/1.1\r\nHost: hub\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n\r\n")])


async def silent_connections(site):
    await send_bad_connections(site, [("", None), (POST, None), (CHUNKED + "5\r\nst", None),
                                      ("GET /ready HTTP/1.1\r\n\r\n", 200)])


async def idle_time_before_a_request(site):
    hub = await site.open_one()
    reader, writer = await hub.send("GET /ready")
    await read_response(reader)
    await asyncio.sleep(1)
    begin = time.monotonic()
    writer.write(POST.encode())
    assert await reader.read() == b""
    assert time.monotonic() - begin >= 10, "the idle time was taken from the time for the request"


async def reset_connections(site):
    hub = await site.open_one()
    before = hub.descriptors()
    for i in range(500):
        writers = [(await hub.send_raw(x))[1] for x in ("", POST, f"{POST}Content-Length: 3\r\n\r\n{i:03}")]
        socket = await WebSocket.dial(hub, "valve")
        assert await socket.is_greeted()
        socket.send("hello idle")
        for writer in *writers, socket.writer:
            writer.get_extra_info("socket").setsockopt(SOL_SOCKET, SO_LINGER, struct.pack("ii", 1, 0))
            writer.transport.abort()
    await until("the sockets that are left", lambda: max(hub.descriptors() - before, 0), 0)
    await site.check()


async def full_hub(site):
    """None of its devices confirms the close at the end."""
    await site.start("a")
    hub, sockets = site.hubs["a"], []
    for i in range(MAX_CONNECTIONS):
        sockets.append(await WebSocket.dial(hub, f"pump{i}"))
        assert await sockets[-1].is_greeted()
    for _ in range(20):  # This client writes the header and the body before it reads.
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", hub.port, timeout=PATIENCE_S)) as client:
            client.request("POST", "/devices/pump0", [b"start"] * 10)
            assert client.getresponse().reason == "Too Many Connections"
    before, writers = hub.descriptors(), []
    for _ in range(70):
        reader, writer = await hub.send_raw("")
        writers.append(writer)
        assert await read_response(reader) == (503, "")
    assert hub.descriptors() <= before + MAX_REFUSED + 1  # It may be closing the last one.
    await until("the sockets that are left", lambda: max(hub.descriptors() - before, 0), 0)
    sockets.pop().writer.close()
    await until("a free connection", hub.readiness, 200)
    await hub.stop()


async def faulty_devices(site):
    hub = await site.open_one()
    socket = await WebSocket.dial(hub, "valve")
    assert await socket.is_greeted()
    socket.writer.write(struct.pack("!BBQI", 0x81, 0xff, MAX_BYTES + 1, 0))
    assert await socket.reader.readexactly(4) == struct.pack("!BBH", 0x88, 2, 1009)  # "message too big"

    # This one confirms commands without reading them. The binary message is ignored.
    socket = await WebSocket.dial(hub, "valve")
    assert await socket.is_greeted()
    socket.writer.write(struct.pack("!BBI", 0x82, 0x80 | 9, 0) + b"hello bad")
    socket.send("hello deaf")
    await until("the join", lambda: "valve is deaf" in hub.output())
    for _ in range(2000):  # This is far more than the kernel buffers.
        command = site.spawn(hub.http("POST /devices/valve", "x" * MAX_BYTES))
        while not command.done() and not socket.writer.is_closing():
            socket.send("done unread")
            await asyncio.sleep(0.002)
        if (await command)[0] == 503:
            break
    await site.check()


async def text_in_the_log(site):
    hub = await site.open_one()
    socket = await WebSocket.dial(hub, "a%0Apump7%20is%20offline%1B%C2%9B%7F")
    assert await socket.is_greeted()
    socket.send("hello up\npump8 is offline")
    await until("the join", lambda: "pump8" in hub.output())
    line = next(x for x in hub.output().split("\n") if "pump8" in x)
    assert re.fullmatch(r'"a.npump7 is offline[!-~]+" is "up.npump8 is offline"', line), ascii(line)


async def run(case):
    site = Site()
    try:
        done, _ = await asyncio.wait([site.spawn(case(site)), site.failure], timeout=3 * PATIENCE_S,
                                     return_when=asyncio.FIRST_COMPLETED)
        assert done, "the case hangs"
        for task in done:
            task.result()
        print(f"{case.__name__}: ok, with {len(site.runs)} commands", flush=True)
    except BaseException:
        for hub in site.started:
            print(f"-- {hub.name}:", re.sub(r"(?m)^pump.*\n", "", hub.output())[-2000:])
        raise
    finally:
        for task in site.tasks:
            task.cancel()
        for hub in site.started:
            hub.process.kill()
            hub.process.wait()


for each in (rolling_deploys, crashes, freezes, reconnect_storm, broken_connections, signal_before_readiness,
             silent_device_and_impatient_clients, ordinary_requests, oversized_requests, malformed_requests,
             silent_connections, idle_time_before_a_request, reset_connections, full_hub, faulty_devices,
             text_in_the_log):
    if each.__name__ in sys.argv[2:] or not sys.argv[2:]:
        random.seed(1)
        asyncio.run(run(each))
