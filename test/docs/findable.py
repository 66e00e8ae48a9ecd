#!/usr/bin/env python3
"""Checks that users find the answers to their usual questions.

    findable.py ROOT

Each row of questions.tsv has a question, the section that answers it, and the words that a user
would search for. The section must be at most two links away from README.md, and must contain each
of the words. Each figure in the README's table must also be in docs/performance.md.
"""

import os
import re
import sys
from pathlib import Path


def prose(page: Path) -> str:
    """Returns the page with the headings and links inside code blocks disabled."""
    text = page.read_text(encoding="utf-8")
    return re.sub(r"(?ms)^```.*?^```", lambda x: re.sub(r"[#\[]", " ", x[0]), text)


def linked_from(page: Path) -> set[Path]:
    targets = re.findall(r"\]\(([^)#:]+\.md)[#)]", prose(page))
    return {Path(os.path.normpath(page.parent / x)) for x in targets}


def section(page: Path, anchor: str) -> str:
    """Returns the section under that heading with its subsections, or all if there is no anchor."""
    text = prose(page)
    if not anchor:
        return text
    for heading in re.finditer(r"(?m)^(#+) (.*)$", text):
        if re.sub(r"[^a-z0-9 _-]", "", heading[2].lower()).replace(" ", "-") == anchor:
            end = re.compile(rf"(?m)^#{{1,{len(heading[1])}}} ").search(text, heading.end())
            first, last = heading.start(), end.start() if end else len(text)
            return text[first:last]
    return ""


def main() -> int:
    root = Path(sys.argv[1]).resolve()
    readme = root / "README.md"
    near = linked_from(readme)
    near |= {x for page in near if page.exists() for x in linked_from(page)}
    faults = []
    rows = (root / "test/docs/questions.tsv").read_text(encoding="utf-8").splitlines()[1:]
    for row in rows:
        question, place, words = row.split("\t")
        file, _, anchor = place.partition("#")
        if root / file not in near or not (root / file).exists():
            faults.append(f"{question} {file} is not within two links of README.md")
            continue
        text = " ".join(section(root / file, anchor).lower().split())
        faults += [
            f'{question} {place} does not say "{word}"'
            for word in words.split(", ")
            if word.lower() not in text
        ]
    faults += [
        f"{page.relative_to(root)} is not within two links of README.md"
        for page in sorted((root / "docs").glob("*.md"))
        if page not in near
    ]

    measured = prose(root / "docs/performance.md")
    figures = re.findall(r"(?m)^\|[^|]+\| \*\*(.+?)\*\*", section(readme, "performance"))
    if not figures:
        faults.append("README.md has no table of figures")
    faults += [f"docs/performance.md lacks the README's {x}" for x in figures if x not in measured]

    for fault in faults:
        print(fault, file=sys.stderr)
    print(f"{len(rows)} questions, {len(figures)} figures, {len(faults)} faults")
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
