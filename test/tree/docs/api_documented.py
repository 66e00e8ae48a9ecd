#!/usr/bin/env python3
"""Checks that docs/reference/api.md names everything that the public headers offer, and nothing else.

    api_documented.py ROOT

The page must name each message and reply, each public function and each leave reason, and each header
that no other includes. Each message or reply that the page names must exist. The table of notices in
monitoring.md must name each kind of event. Each member of the stats must have a metric of its name, or be
explained in metrics.md.
"""

import re
import sys
from collections.abc import Iterator
from pathlib import Path

# Headers whose functions other pages describe: the options, the gateway, the virtual cluster.
ELSEWHERE = {"gateway_options.hpp", "testing.hpp"}
ENUMS = ["leave_reason", "peer_state", "story_event"]
EVENTS = ["tracker_event_kind", "cluster_event_kind"]
# What the language, CAF or fmt call, and helpers that only the library has a use for.
NOT_FOR_USERS = {
    "begin", "end", "inspect", "format", "parse", "from_string", "from_integer", "dump_content",
    "requires", "decltype", "noexcept", "static_assert", "void", "bool", "sizeof", "alignas",
    "explicit", "function", "set_debug_format", "enqueue", "launch", "on_exit",
}  # fmt: skip


def code_of(header: Path) -> str:
    text = re.sub(r"//.*|\"(?:[^\"\\\n]|\\.)*\"", "", header.read_text(encoding="utf-8"))
    return re.sub(r"^\s*#(?:.*\\\n)*.*", "", text, flags=re.MULTILINE)


def public_functions(code: str) -> Iterator[str]:
    """Yields the functions that are declared in a public namespace or section of a class."""
    visible = [True]  # one entry for each open brace
    statement = ""
    for token in re.split(r"([{};]|\b(?:public|private|protected):)", code):
        if token in ("{", ";"):
            head = re.sub(r"\brequires\s*\(.*\)\s*(?=\[\[)", "", statement, flags=re.DOTALL)
            head = re.sub(r"template\s*<[^;{]*?>\s*\n|std::function<.*>", "", head)
            found = re.search(r"[\w>&*\]]\s+[&*]?([a-z]\w*)\(", head.split("=")[0])
            if visible[-1] and found and not re.search(r"\b(operator|explicit)\b", head):
                yield found[1]
            if token == "{":
                scope = re.search(r"\b(namespace|struct|class)\s+([\w:]+)[^()]*$", head)
                hidden = not scope or re.search(r"\b(detail|actors|compat|crdt|std)\b", scope[2])
                visible.append(visible[-1] and not hidden and not head.strip().startswith("class"))
                if scope and scope[1] == "class" and not hidden:
                    visible[-1] = False
            statement = ""
        elif token == "}":
            visible.pop()
            statement = ""
        elif token in ("public:", "private:", "protected:"):
            visible[-1] = token == "public:" and visible[-2]
            statement = ""
        else:
            statement += token


def enumerators(code: str, enums: list[str]) -> Iterator[str]:
    for enum, body in re.findall(r"enum class (\w+)[^{;]*\{([^}]*)\}", code):
        if enum in enums:
            yield from re.findall(r"(\w+)\s*(?:=[^,]*)?(?:,|$)", body.strip())


def offered(headers: list[Path]) -> Iterator[tuple[str, str]]:
    included = "".join(x.read_text(encoding="utf-8") for x in headers)
    for header in headers:
        if not re.search(rf'(?m)^#include ["<]rollcall/{header.name}', included):
            yield header.name, header.name
        if header.name in ELSEWHERE:
            continue
        code = code_of(header)
        for name in re.findall(r"\bstruct (\w+_(?:msg|reply)) \{", code):
            yield header.name, name
        for name in public_functions(code):
            if name not in NOT_FOR_USERS:
                yield header.name, name
        for name in enumerators(code, ENUMS):
            yield header.name, name


def unexplained_events(root: Path, headers: list[Path]) -> Iterator[str]:
    page = (root / "docs/operating/monitoring.md").read_text(encoding="utf-8")
    rows = " ".join(re.findall(r"(?m)^\| (`.*?) \| ", page.partition("### Notices")[2].partition("\n#")[0]))
    kinds = [name for header in headers for name in enumerators(code_of(header), EVENTS)]
    assert "peer_up" in kinds and "diverged" in kinds, "the headers were not understood"
    yield from (f"the event {name} has no row in monitoring.md" for name in kinds if f"`{name}`" not in rows)


def unexplained_counters(root: Path) -> Iterator[str]:
    text = (root / "docs/reference/metrics.md").read_text(encoding="utf-8")
    for header, struct in (("stats.hpp", "tracker_stats"), ("cluster_state.hpp", "cluster_stats")):
        body = code_of(root / "include/rollcall" / header).split(f"struct {struct} {{")[1]
        for name in re.findall(r"(\w+)(?:\{\}| =\s)", body.partition("\n};")[0]):
            if not re.search(rf"`(rollcall_|links\.)?{name}(_total)?`", text):
                yield f"{struct}::{name} is not explained"


def main() -> int:
    root = Path(sys.argv[1])
    page = (root / "docs/reference/api.md").read_text(encoding="utf-8")
    spans = " ".join(re.findall(r"`([^`\n]+)`", page))
    named = set(re.findall(r"\w+\.hpp", spans)) | set(re.findall(r"\w+", spans))
    headers = sorted([*root.glob("include/rollcall/*.hpp"), *root.glob("server/include/rollcall/*.hpp")])
    wanted = sorted(set(offered(headers)))
    names = {name for _, name in wanted}
    faults = [f"{name} of {header} is missing" for header, name in wanted if name not in named]
    faults += [
        f"{name} does not exist"
        for name in sorted(named - names)
        if re.fullmatch(r"\w+_(msg|reply)", name)
    ]
    faults += [*unexplained_counters(root), *unexplained_events(root, headers)]
    # If these are not found, the headers were not understood.
    samples = {"track_msg", "count_keys", "update", "start_cluster", "node_down", "flow.hpp"}
    faults += [f"this test did not find {name} in the headers" for name in samples - names]
    for fault in faults:
        print(f"docs/reference/api.md: {fault}", file=sys.stderr)
    print(f"docs/reference/api.md: {len(names)} names, {len(faults)} faults")
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
