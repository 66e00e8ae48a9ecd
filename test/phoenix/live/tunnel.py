"""The path from one bridge to the Erlang nodes on loopback, which a test can cut or stall."""

import contextlib
import socket
import threading
import time


def spawn(function, *arguments):
    def run():
        with contextlib.suppress(OSError):
            function(*arguments)
    threading.Thread(target=run, daemon=True).start()


def shut_down(*sockets):
    for x in sockets:
        with contextlib.suppress(OSError):
            x.shutdown(socket.SHUT_RDWR)


class Tunnel:
    """Forwards to epmd, and replaces the port of each Erlang node with a port that forwards to it."""

    def __init__(self, epmd_port, dial_delay_s):
        self.dial_delay_s = dial_delay_s
        self.flowing, self.is_cut = threading.Event(), False
        self.listeners, self.connections, self.ports = [], set(), {}
        self.flowing.set()
        self.epmd_port = self.listen(epmd_port, self.look_up)

    def stall(self):
        self.flowing.clear()

    def cut(self):
        self.is_cut = True
        shut_down(*self.connections.copy())

    def repair(self):
        self.is_cut = False
        self.flowing.set()

    def close(self):
        self.cut()
        self.flowing.set()
        shut_down(*self.listeners)

    def listen(self, target_port, serve):
        def connect(client):
            with client, socket.create_connection(("127.0.0.1", target_port)) as server:
                self.connections.add(client)
                self.flowing.wait()
                if not self.is_cut:
                    serve(client, server)

        def accept():
            with listener:
                while True:
                    spawn(connect, listener.accept()[0])
        listener = socket.create_server(("127.0.0.1", 0))
        self.listeners.append(listener)
        spawn(accept)
        return listener.getsockname()[1]

    def look_up(self, client, epmd):
        time.sleep(self.dial_delay_s)
        spawn(self.copy, client, epmd)
        response = epmd.recv(1024, socket.MSG_WAITALL)
        if response.startswith(b"w\0"):  # The node exists, and its port follows.
            port = int.from_bytes(response[2:4], "big")
            if port not in self.ports:
                self.ports[port] = self.listen(port, self.forward)
            response = response[:2] + self.ports[port].to_bytes(2, "big") + response[4:]
        client.sendall(response)

    def forward(self, client, server):
        spawn(self.copy, client, server)
        self.copy(server, client)

    def copy(self, source, target):
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 20):
                self.flowing.wait()
                target.sendall(data)
        self.flowing.wait()
        shut_down(source, target)
