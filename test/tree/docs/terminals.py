#!/usr/bin/env python3
"""Replays the terminal sessions of a page in real terminals, as a reader would type them.

    terminals.py PAGE BUILD

A session is a fenced block after the line `<!-- test: terminal NAME -->`. Blocks with the same name
continue in the same interactive shell. The lines of a block mean:

    $ COMMAND     wait for the prompt, then enter the command; a backslash continues it
    > TEXT        type this line into the running program
    anything else is a line that the terminal must print next; "…" matches any text

The line `<!-- test: keys NAME ^C -->` presses Ctrl-C, Ctrl-D or Ctrl-Z in that terminal.
The line `<!-- test: build PATH TARGET -->` stands for the reader's build: it puts the program of that
CMake target at PATH.

Consecutive lines of output may come in any order, and log lines are skipped, because both depend on
timing. A notice about a mistake of the program is not skipped.

The address 127.0.0.1 is replaced by
another loopback address, so that the page's fixed ports cannot collide with other tests.
"""

import os
import pty
import re
import select
import signal
import sys
import tempfile
import termios
import time
from collections.abc import Iterator
from pathlib import Path

PROMPT = "<prompt>"
PATIENCE = 120  # seconds for one line, on a busy machine
KEYS = {"^C": b"\x03", "^D": b"\x04", "^Z": b"\x1a"}
IGNORED = re.compile(r'$|rollcall: (?!warning (misuse|change_rejected|frame_rejected))'
                     r'|\d{4}-\d\d-\d\dT\S+ (info|warning) |\{"event":"(?!ready")')


class MismatchError(Exception):
    """A terminal did not print what the page shows."""


class Terminal:
    """An interactive bash with job control in a pseudo-terminal that does not echo."""

    def __init__(self, environment: dict[str, str], directory: str) -> None:
        self.pid, self.fd = pty.fork()
        if self.pid == 0:
            os.chdir(directory)
            # A test runner in the background ignores these signals, and children inherit that.
            for number in (signal.SIGINT, signal.SIGTSTP, signal.SIGHUP, signal.SIGPIPE):
                signal.signal(number, signal.SIG_DFL)
            modes = termios.tcgetattr(0)
            modes[3] = modes[3] & ~termios.ECHO | termios.NOFLSH
            termios.tcsetattr(0, termios.TCSANOW, modes)
            os.execvpe("bash", ["bash", "--norc", "--noediting", "-i"], environment)
        os.set_inheritable(self.fd, False)  # or the next terminal would keep this one open
        self.pending = b""
        self.history: list[str] = []

    def next_line(self) -> str:
        deadline = time.monotonic() + PATIENCE
        while True:
            while b"\n" not in self.pending:
                left = max(0.0, deadline - time.monotonic())
                if not select.select([self.fd], [], [], left)[0]:
                    raise MismatchError("the terminal printed nothing more")
                self.pending += os.read(self.fd, 65536)
            data, self.pending = self.pending.split(b"\n", 1)
            line = data.decode(errors="replace").strip()
            self.history.append(line)
            if not IGNORED.match(line):
                return line

    def expect(self, wanted: list[str]) -> None:
        patterns = [".*".join(map(re.escape, line.split("…"))) for line in wanted]
        while patterns:
            line = self.next_line()
            match = next((x for x in patterns if re.fullmatch(x, line)), None)
            if match is None:
                raise MismatchError(f"the terminal printed: {line}")
            patterns.remove(match)

    def wait_for_prompt(self) -> None:
        while self.next_line() != PROMPT:
            pass

    def send(self, data: bytes) -> None:
        os.write(self.fd, data)

    def close(self) -> None:
        """Kills the foreground job, and hangs up on the shell and its other jobs."""
        foreground = os.tcgetpgrp(self.fd)
        if foreground not in (0, self.pid):
            try:
                os.killpg(foreground, signal.SIGKILL)
            except ProcessLookupError:
                pass
        os.close(self.fd)
        os.waitpid(self.pid, 0)


def steps(page: str) -> Iterator[tuple[int, str, str]]:
    """Yields the line number, the terminal and the text of each input and each run of output.

    A build has no terminal.
    """
    sessions = r"(?ms)^<!-- test: (?:keys (\S+) (\S+) -->|terminal (\S+) -->\n```\w*\n(.*?)^```)"
    for found in re.finditer(sessions + r"|^<!-- test: build (\S+ \S+) -->", page):
        number = page.count("\n", 0, found.start()) + 1
        if found[5]:
            yield number, "", found[5]
            continue
        if found[1]:
            yield number, found[1], found[2]
            continue
        for part in re.split(r"(?m)^([$>] .*)$", found[4].replace("\\\n", "")):
            if part.strip():
                yield number, found[3], part.strip()


def play(terminal: Terminal, text: str) -> None:
    if text in KEYS:
        terminal.send(KEYS[text])
    elif text.startswith("$ "):
        terminal.wait_for_prompt()
        terminal.send(text[2:].encode() + b"\n")
    elif text.startswith("> "):
        terminal.send(text[2:].encode() + b"\n")
    else:
        terminal.expect(text.splitlines())


def put_program(link: Path, program: Path) -> None:
    link.parent.mkdir(exist_ok=True)
    link.unlink(missing_ok=True)
    link.symlink_to(program)


def main() -> int:
    page, build = Path(sys.argv[1]), Path(sys.argv[2]).resolve()
    root = Path(__file__).resolve().parents[3]
    pid = os.getpid()
    address = f"127.{64 + (pid >> 16)}.{pid >> 8 & 255}.{pid & 255}"
    environment = {
        "PATH": f"{build}/bin:{root}/examples:{os.environ['PATH']}",
        "PS1": f"\n{PROMPT}\n",
        "TERM": "dumb",
        "HISTFILE": "/dev/null",
        **{k: v for k, v in os.environ.items() if k.endswith("SAN_OPTIONS")},
    }
    terminals: dict[str, Terminal] = {}
    count = 0
    source = page.read_text(encoding="utf-8").replace("127.0.0.1", address)
    with tempfile.TemporaryDirectory() as directory:
        try:
            for number, name, text in steps(source):
                if not name:
                    path, target = text.split()
                    put_program(Path(directory, path), build / "bin" / target)
                    continue
                if name not in terminals:
                    terminals[name] = Terminal(environment, directory)
                try:
                    play(terminals[name], text)
                except MismatchError as why:
                    print(f"{page}:{number}: {text}\n{why}", file=sys.stderr)
                    for other, terminal in terminals.items():
                        print(f"-- terminal {other}", *terminal.history, sep="\n", file=sys.stderr)
                    return 1
                count += 1
        finally:
            for terminal in terminals.values():
                terminal.close()
    print(f"{page}: {count} steps in {len(terminals)} terminals")
    return 0 if count else 1


if __name__ == "__main__":
    sys.exit(main())
