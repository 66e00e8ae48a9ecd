"""The TCP proxy of the tests and benchmarks in Python."""

import contextlib
import queue
import socket
import threading
import time
from collections.abc import Callable

Service = Callable[[socket.socket, socket.socket], None]


def spawn(function: Callable[..., None], *arguments: object) -> None:
    def run() -> None:
        with contextlib.suppress(OSError):
            function(*arguments)
    threading.Thread(target=run, daemon=True).start()


def shut_down(*sockets: socket.socket) -> None:
    for x in sockets:
        with contextlib.suppress(OSError):
            x.shutdown(socket.SHUT_RDWR)


class Proxy:
    """A path to some ports on loopback, which can be delayed, stalled or cut."""

    def __init__(self, delay_s: float = 0) -> None:
        self.delay_s = delay_s
        self.flowing, self.is_cut = threading.Event(), False
        self.listeners: list[socket.socket] = []
        self.connections: set[socket.socket] = set()
        self.targets: dict[int, int] = {}
        self.flowing.set()

    def stall(self) -> None:
        self.flowing.clear()

    def cut(self) -> None:
        self.is_cut = True
        shut_down(*self.connections.copy())

    def repair(self) -> None:
        self.is_cut = False
        self.flowing.set()

    def close(self) -> None:
        self.cut()
        self.flowing.set()
        shut_down(*self.listeners)

    def listen(self, target_port: int = 0, serve: Service | None = None) -> int:
        """Returns a new port. Its entry in `targets` can be changed later."""
        def connect(client: socket.socket) -> None:
            with client, socket.create_connection(("127.0.0.1", self.targets[port])) as server:
                self.connections.add(client)
                self.flowing.wait()
                if not self.is_cut:
                    (serve or self.forward)(client, server)

        def accept() -> None:
            with listener:
                while True:
                    spawn(connect, listener.accept()[0])
        listener = socket.create_server(("127.0.0.1", 0))
        port: int = listener.getsockname()[1]
        self.targets[port] = target_port
        self.listeners.append(listener)
        spawn(accept)
        return port

    def forward(self, client: socket.socket, server: socket.socket) -> None:
        spawn(self.copy, client, server)
        self.copy(server, client)

    def copy(self, source: socket.socket, target: socket.socket) -> None:
        # Without a delay, nothing is in flight, so the sender soon notices a receiver that does not read.
        in_flight: queue.Queue[tuple[float, bytes]] = queue.Queue(10_000 if self.delay_s else 1)

        def receive() -> None:
            with contextlib.suppress(OSError):
                while data := source.recv(1 << 16):
                    in_flight.put((time.monotonic() + self.delay_s, data))
            in_flight.put((0, b""))
        spawn(receive)
        with contextlib.suppress(OSError):
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            for due, data in iter(in_flight.get, (0, b"")):
                if (early_s := due - time.monotonic()) > 0:
                    time.sleep(early_s)
                self.flowing.wait()
                target.sendall(data)
        self.flowing.wait()
        shut_down(source, target)
