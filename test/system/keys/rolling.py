#!/usr/bin/env python3
"""Restarts the three processes of a service in turn, under load. No job may be lost, or run twice.

usage: rolling.py KEYS_WORKER [--older]

With --older, a node of the program that OLDER_ROLLCALL names runs beside them.
"""
import contextlib
import os
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "support"))
import nodes  # noqa: E402

ADDRESSES = {name: f"127.0.0.1:{nodes.free_port()}" for name in "abc"}


def ask(process, command):
    process.send(command)
    return [int(x) for x in process.receive(180).split()]


def wait_until(condition):
    deadline = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < deadline, "the cluster makes no progress"
        time.sleep(0.02)


def start(stack, name):
    seeds = [address for other, address in ADDRESSES.items() if other != name]
    return stack.enter_context(nodes.Process(sys.argv[1], name, ADDRESSES[name], *seeds))


def await_workers(running):
    wait_until(lambda: all(ask(x, "status")[0] == 3 for x in running.values()))


def await_jobs(running):
    before = {name: ask(x, "status")[1] for name, x in running.items()}
    wait_until(lambda: all(ask(x, "status")[1] > before[name] + 50 for name, x in running.items()))


def stop(process):
    ask(process, "finish")
    sent, done, served = ask(process, "stop")
    assert process.wait(60) == 0
    assert done == sent, f"{sent - done} of {sent} jobs are lost"
    return done, served


def restart_all(stack):
    running = {name: start(stack, name) for name in ADDRESSES}
    await_workers(running)
    for process in running.values():
        ask(process, "submit")
    counts = []
    for name in "abcabc":
        await_jobs(running)
        counts.append(stop(running[name]))
        running[name] = start(stack, name)
        await_workers(running)
        ask(running[name], "submit")
    for process in running.values():
        ask(process, "finish")
    counts += [stop(process) for process in running.values()]
    done, served = map(sum, zip(*counts))
    assert done == served, f"the workers have run {served} jobs for {done} requests"
    print(f"{done} jobs, none lost")


with contextlib.ExitStack() as processes:
    older = None
    if "--older" in sys.argv:
        if not os.environ.get("OLDER_ROLLCALL"):
            sys.exit(77)
        older = processes.enter_context(nodes.Process(
            os.environ["OLDER_ROLLCALL"], "node", "--name", "old", "--tracker", "fleet", "--pool-size", "2",
            "--listen", "127.0.0.1:0", *(x for address in ADDRESSES.values() for x in ("--seed", address))))
    restart_all(processes)
    if older:
        assert any('"replica_up"' in older.receive(60) for _ in range(50)), "the older node had no peer"
