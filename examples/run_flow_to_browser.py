"""Tests example_flow_to_browser with two WebSocket clients on loopback.

    run_flow_to_browser.py PROGRAM
"""
import json
import socket
import subprocess
import sys
from typing import Any, BinaryIO

PATIENCE = 60


def request(port: int, path: str, headers: str = "") -> tuple[int, BinaryIO]:
    """Sends a GET request. Returns the status, and the stream after the response headers."""
    with socket.create_connection(("127.0.0.1", port), PATIENCE) as connection:
        connection.sendall(f"GET {path} HTTP/1.1\r\nHost: 127.0.0.1\r\n{headers}\r\n".encode())
        stream = connection.makefile("rb")
    status = int(stream.readline().split()[1])
    while stream.readline().strip():
        pass
    return status, stream


class Browser:
    """Keeps a copy of the room, as the example's page does."""

    def __init__(self, port: int, name: str) -> None:
        status, self.stream = request(
            port, f"/lobby/{name}",
            "Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\n"
            "Sec-WebSocket-Key: cm9sbGNhbGwtZXhhbXBsZQ==\r\n")
        assert status == 101, status
        self.present = {str(p["ref"]): p for p in self.receive()["state"]}

    def receive(self) -> Any:
        kind, size = self.stream.read(2)
        assert kind == 0x81, "a whole text frame was expected"
        if size >= 126:
            size = int.from_bytes(self.stream.read(2 if size == 126 else 8), "big")
        return json.loads(self.stream.read(size))

    def wait_for(self, *names: str) -> None:
        while sorted(p["key"] for p in self.present.values()) != list(names):
            for change in self.receive()["changes"]:
                for p in change["leaves"]:
                    del self.present[str(p["ref"])]
                self.present.update({str(p["ref"]): p for p in change["joins"]})
        assert all(p["meta"] == {"status": "online"} for p in self.present.values())


def start(program: str) -> tuple["subprocess.Popen[bytes]", int]:
    """caf::net cannot report its port, so this picks a free one, and another if that is taken meanwhile."""
    for _ in range(10):
        with socket.create_server(("127.0.0.1", 0)) as probe:
            port = probe.getsockname()[1]
        server = subprocess.Popen([program, str(port)], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        if server.stdout and server.stdout.readline().startswith(b"open "):
            return server, port
        server.communicate(timeout=PATIENCE)
    sys.exit("the example does not start")


def main() -> None:
    server, port = start(sys.argv[1])
    with server:
        assert server.stdin
        try:
            status, page = request(port, "/")
            assert status == 200 and page.readline() == b"<!doctype html>\n"
            page.close()

            ada = Browser(port, "ada")
            ada.wait_for("ada")
            bob = Browser(port, "bob")
            ada.wait_for("ada", "bob")
            bob.wait_for("ada", "bob")
            bob.stream.close()
            ada.wait_for("ada")

            server.stdin.close()  # while ada is still connected
            assert server.wait(PATIENCE) == 0
            print("ada saw bob join and leave")
        finally:
            server.kill()


if __name__ == "__main__":
    main()
