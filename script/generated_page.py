"""What the scripts that generate pages of the manual have in common."""

import difflib
import re
import sys
from collections.abc import Callable
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent


def cell(text: str) -> str:
    """Returns a description as a table cell of Markdown."""
    parts = text.replace("|", "\\|").split("`")
    parts[::2] = [re.sub(r"--[a-z][a-z-]+", r"`\g<0>`", x.replace("*", "\\*").replace("<", "&lt;")) for x in parts[::2]]
    text = "`".join(parts)
    if re.match(r"[a-z][a-z-]*\b(?![(.:])", text):  # not an identifier
        text = text[0].upper() + text[1:]
    return text + "." if text and not text.endswith(".") else text


def main(usage: str, page: Path, render: Callable[[str], str]) -> int:
    """Writes the page, or compares it with `--check`. `render` gets the path of the program."""
    arguments = sys.argv[1:]
    if arguments in (["-h"], ["--help"]):
        print(usage.strip())
        return 0
    check = arguments[:1] == ["--check"]
    program = Path(arguments[-1]) if len(arguments) > check else ROOT / "build/release/bin/rollcall"
    if not program.is_file():
        print(f"{program} does not exist: build it, or pass the path of rollcall", file=sys.stderr)
        return 2
    text = render(str(program.resolve()))
    if not check:
        page.write_text(text)
        return 0
    if text == page.read_text():
        return 0
    sys.stderr.writelines(difflib.unified_diff(page.read_text().splitlines(True), text.splitlines(True), n=0))
    print(f"{page.relative_to(ROOT)} is out of date: run script/generate-docs", file=sys.stderr)
    return 1
