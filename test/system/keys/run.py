#!/usr/bin/env python3
"""Moves devices between the processes of a hub. Each must end up with its newest session alone.

usage: run.py KEYS_HUB [--older]

With --older, one node runs the program that OLDER_ROLLCALL names.
"""
import atexit
import json
import os
import random
import re
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "support"))
import nodes  # noqa: E402

DEVICES = 900


class Process(nodes.Process):
    def __init__(self, *command):
        super().__init__(*command)
        atexit.register(self.kill)

    def __call__(self, *words):
        self.send(*words)
        return self.stdout.readline().strip()


def wait_for(measure, wanted):
    deadline = time.monotonic() + 90
    while (value := measure()) != wanted:
        assert time.monotonic() < deadline, f"{value} is not {wanted}"
        time.sleep(0.02)


class Hub:
    def __init__(self, names):
        first = Process(sys.argv[1], names[0])
        self.nodes = [first] + [Process(sys.argv[1], name, first("address")) for name in names[1:]]
        self.sessions = 0
        self.newest = {}

    def each(self, command):
        return [node(command) for node in self.nodes]

    def connect(self, device, node):
        self.sessions += 1
        self.newest[device] = str(self.sessions)
        assert node("claim", device, self.sessions) == "ok"

    def check(self, what):
        wait_for(lambda: sum(map(int, self.each("replaced"))), self.sessions - len(self.newest))
        self.each("sync")
        wait_for(lambda: set(self.each("count")), {str(len(self.newest))})
        for device, session in self.newest.items():
            reply = random.choice(self.nodes)("ask", device)
            assert reply == session, f"{what}: device {device} has session {reply} instead of {session}"
        assert set(self.each("offline")) == {"0"}, f"{what}: a device went offline"
        print(f"{what}: right", flush=True)


def move_devices():
    hub = Hub("abc")
    a, b, c = hub.nodes
    for shift, what in enumerate(["first connections", "calm moves"]):
        for device in range(DEVICES):
            hub.connect(device, hub.nodes[(device + shift) % 3])
        hub.check(what)

    for device in range(DEVICES):
        for node in random.choices(hub.nodes, k=2) + [hub.nodes[device % 3]]:
            hub.connect(device, node)
    hub.check("2,700 reconnects")

    assert a("block", "b") == a("block", "c") == "ok"
    wait_for(lambda: hub.each("count"), ["300", "600", "600"])
    assert a("ask", 1).startswith("not_delivered")
    for device in range(0, DEVICES, 3):
        hub.connect(device, b)
        hub.connect(device + 1, a)
    assert a("ask", 0).isdigit() and a("ask", 0) != b("ask", 0) == hub.newest[0], "each side has an owner"
    assert a("unblock", "b") == a("unblock", "c") == "ok"
    hub.check("a healed partition, 600 moved")

    assert c("drain") == "ok"
    for device in range(2, DEVICES, 3):
        hub.connect(device, a)
    hub.check("a drain")


def beside_older_node(program):
    hub = Hub("ab")
    a, b = hub.nodes
    old = Process(program, "node", "--name", "old", "--tracker", "hub", "--listen", "127.0.0.1:0",
                  "--seed", a("address"), "--broadcast-period", "200ms", "--down-period", "5s")

    def ask_old(**command):
        line = old(json.dumps({"id": 1, **command}))
        while "event" in json.loads(line):
            line = old.stdout.readline()
        return json.loads(line)

    for node in hub.nodes:
        for device in range(50):
            hub.connect(device, node)
        hub.check("claims beside an older node")
        wait_for(lambda: len(ask_old(op="list", topic="devices")["presences"]), 50)
    ask_old(**{"op": "track", "as": "x", "topic": "devices", "key": "legacy"})
    wait_for(lambda: a("count"), "51")
    assert re.search(r'"divergences": 0\b', json.dumps(ask_old(op="stats")))
    assert a("dispatch", "legacy") == "ok"
    assert a("dispatch", 7) == "ok"


if __name__ == "__main__":
    random.seed(1)
    if "--older" not in sys.argv:
        move_devices()
    elif os.environ.get("OLDER_ROLLCALL"):
        beside_older_node(os.environ["OLDER_ROLLCALL"])
    else:
        sys.exit(77)
