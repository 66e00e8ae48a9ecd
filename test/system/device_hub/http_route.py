#!/usr/bin/env python3
"""http_route.py PROGRAM: tests examples/http_route.cpp on loopback."""
import contextlib
import http.client
import subprocess
import sys
import time
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "support"))
from nodes import free_port  # noqa: E402

PATIENCE_S = 90


def post(device):
    client = http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE_S)
    client.request("POST", f"/devices/{device}", "start")
    return client


def result_of(client):
    response = client.getresponse()
    return response.status, response.read().decode()


def wait_until_served():
    deadline = time.monotonic() + PATIENCE_S
    while True:
        with contextlib.suppress(ConnectionError):
            if result_of(post("pump")) == (200, "start is done"):
                return
        assert server.poll() is None and time.monotonic() < deadline, f"no result; exit status: {server.returncode}"
        time.sleep(0.05)


def results_and_shutdown():
    status, body = result_of(post("valve"))
    assert status == 503 and "not_delivered" in body, (status, body)
    kept_alive = post("pump")
    assert result_of(kept_alive) == (200, "start is done")
    server.terminate()
    assert server.wait(PATIENCE_S) == 0, server.returncode


def replies_that_outlive_their_socket():
    """CAF may leak these sockets, as the example says. So they stay below its limit of 64, and no shutdown follows."""
    for _ in range(50):
        post("pump").close()
        assert result_of(post("pump")) == (200, "start is done")


for case in results_and_shutdown, replies_that_outlive_their_socket:
    port = free_port()
    with subprocess.Popen([sys.argv[1], f"--port={port}", "--rollcall.node-name=a"]) as server:
        try:
            wait_until_served()
            case()
        finally:
            server.kill()
