#!/usr/bin/env python3
"""Kills and suspends the processes of a cluster. The list of each running node must match a model.

usage: failures.py KEYS_HUB
"""
import signal
import sys

from run import Process, wait_for

PRESENCES_PER_NODE = 20


class Node:
    """A process, and the presences that it has acknowledged."""

    def __init__(self, name: str, incarnation: int, *seeds: "Node") -> None:
        self.process = Process(sys.argv[1], name, *(seed.process("address") for seed in seeds))
        self.statuses: dict[str, str] = {}
        # Each incarnation tracks half of the keys of the previous one again, with another status.
        first = incarnation * PRESENCES_PER_NODE // 2
        for number in range(first, first + PRESENCES_PER_NODE):
            self.set(f"{name}{number}", f"incarnation{incarnation}")

    def set(self, key: str, status: str) -> None:
        assert self.process("update" if key in self.statuses else "track", key, status) == "ok"
        self.statuses[key] = status

    def change(self, status: str) -> None:
        """Removes one presence, updates a second one, and adds a third one."""
        removed, updated, *_ = self.statuses
        assert self.process("untrack", removed) == "ok"
        del self.statuses[removed]
        self.set(updated, status)
        self.set(f"{removed}-new", status)


def check(what: str, *running: Node) -> None:
    """Waits until each of these nodes lists their presences, and no others."""
    model = sorted(f"{key}={status}" for node in running for key, status in node.statuses.items())
    wait_for(lambda: [sorted(node.process("list").split()) for node in running], [model] * len(running))
    print(f"{what}: right", flush=True)


def main() -> None:
    a = Node("a", 0)
    b, c = Node("b", 0, a), Node("c", 0, a)
    check("three nodes", a, b, c)

    a.process.send_signal(signal.SIGKILL)
    check("the seed is killed", b, c)
    b.change("without-a")
    a = Node("a", 1, b)
    check("it restarts under its name", a, b, c)

    c.process.send_signal(signal.SIGKILL)
    c.process.wait()
    c = Node("c", 1, a)
    check("a killed node restarts at once", a, b, c)

    b.process.send_signal(signal.SIGSTOP)
    check("a node is suspended", a, c)
    for node in a, c:
        node.change("without-b")
    check("the others change their presences", a, c)
    b.process.send_signal(signal.SIGCONT)
    check("it resumes", a, b, c)
    b.change("resumed")
    check("it changes its presences", a, b, c)


main()
