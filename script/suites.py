"""Chooses the suites that script/retest runs for a file."""

import json
import re
import subprocess
import tempfile
from collections import defaultdict
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent

# Nearly every program links the library, so the build cannot tell which suites test a part of it.
# A file gets the suites of every row that its path starts with, beginning with the longest.
# It also gets the unit tests of its directory and of those above it.
SUITES = {
    "include/": "actors base net virtual",
    "server/include/": "gateway gateway_sockets gateway_admission gateway_handlers",
    "base/": "base actors",
    "crdt/": "crdt simulation upstream regression",
    "cluster/wire/": "cluster simulation",
    "cluster/gossip/": "simulation upstream regression",
    "cluster/mesh/": "cluster",
    "cluster/runtime/": "actors net virtual schedules idle_queries",
    "cluster/caf/": "net actors virtual virtual_runs",
    "actors/": "actors upstream_actors virtual virtual_runs schedules idle_queries",
    "host/": "actors gateway_sockets process",
    "server/common/": "gateway phoenix process",
    "server/json/": "json",
    "server/gateway/": "gateway gateway_sockets gateway_sim gateway_channels",
    "server/gateway/api/": "gateway_http gateway_rest gateway_access gateway_backend gateway_changes gateway_leases",
    "server/gateway/auth/": "gateway_access gateway_permissions gateway_rights gateway_providers gateway_senders "
                            "gateway_settings",
    "server/gateway/channels/": "gateway_admission gateway_event_names gateway_other_clients",
    "server/gateway/events/": "gateway_delivery gateway_backend gateway_handlers gateway_senders",
    "server/gateway/follow/": "gateway_changes",
    "server/gateway/load/": "gateway_load gateway_slow",
    "server/gateway/net/": "gateway_http gateway_tls gateway_providers gateway_hostile",
    "server/gateway/page/": "gateway_browser gateway_dashboard",
    "server/gateway/peers/": "gateway_delivery gateway_leases gateway_removal",
    "server/gateway/rooms/": "gateway_lists",
    "server/gateway/server/": "gateway_sockets gateway_http gateway_start gateway_polls",
    "server/gateway/sessions/": "gateway_admission gateway_returning",
    "server/gateway/shell/": "gateway_backend gateway_handlers gateway_providers gateway_start",
    "server/gateway/transport/": "gateway_polls",
    "server/phoenix/": "phoenix phoenix_node phoenix_live",
    "server/cli/": "process on_call",
    "server/cli/demo": "demo demo_without_http",
    "server/cli/gateway/": "gateway_backend gateway_settings gateway_start",
    "server/cli/phoenix/": "phoenix_live",
    "sim/": "simulation regression",
    "sim/cluster/": "virtual virtual_runs virtual_runs_repeat story_virtual",
    "server/sim/gateway/": "gateway_sim gateway_model",
    "sim/include/": "virtual",
    "test/sim/mesh/": "cluster",
    "server/faults/": "faults faults_tls faults_namespaces faults_detection",
    "test/compat/replay/": "conformance conformance_replay",
    "test/sim/scenarios/": "simulation",
    "test/sim/program/": "simulation_same_deadline simulation_leaves_in_pieces simulation_keys",
    "examples/live_room/": "gateway_live_room",
    "docs/web/": "gateway_recipes",
    "script/": "scripts_help retest docs_options docs_metrics",
}
# The gateway's client tests find these programs beside the CLI, so their commands do not name them.
IMPLIED_PROGRAMS = {".test.mjs": "gateway_application", "tour.test.mjs": "tour_node"}


def listed_suites(file: Path) -> list[str]:
    rows = sorted(filter(str(file).startswith, SUITES), key=len, reverse=True)
    return [x for row in rows for x in SUITES[row].split()]


class Build:
    """What a configured build directory knows about suites and targets. Files are relative to ROOT."""

    def __init__(self, directory: Path) -> None:
        self.words: dict[str, set[str]] = {}  # of each suite's command
        self.required: dict[str, set[str]] = {}  # the targets that each suite runs
        self.added_in: dict[Path, list[str]] = defaultdict(list)
        self.unit_tests: dict[str, list[Path]] = defaultdict(list)  # the files of each Catch2 suite
        self.units_in: dict[Path, list[str]] = defaultdict(list)
        self.targets: dict[Path, set[str]] = defaultdict(set)  # those that compile each file
        self._read_suites(directory)
        self._read_targets(directory)
        for line in dict.fromkeys((directory / "test/programs.txt").read_text().splitlines()):
            suite, tests = line.removeprefix("test_").split()
            self.units_in[Path(tests)].append(suite)
            self.unit_tests[suite] += sorted(x.relative_to(ROOT) for x in (ROOT / tests).glob("*.test.cpp"))

    def _read_suites(self, directory: Path) -> None:
        with tempfile.TemporaryDirectory() as scratch:  # CTest would overwrite the logs of a running one.
            Path(scratch, "CTestTestfile.cmake").write_text(f"subdirs([==[{directory}]==])")
            listing = json.loads(subprocess.check_output(["ctest", "--show-only=json-v1"], cwd=scratch))
        for suite in listing["tests"]:
            name, command = suite["name"], " ".join(suite["command"])
            properties = {x["name"]: x["value"] for x in suite["properties"]}
            self.words[name] = set(suite["command"])
            programs = re.findall(re.escape(str(directory)) + r"/(?:bin/(\w+)|\S+/lib(\w+)\.so)", command)
            self.required[name] = {re.sub("^rollcall$", "rollcall_program", x or y) for x, y in programs}
            self.required[name] |= {x for end, x in IMPLIED_PROGRAMS.items() if command.endswith(end)}
            fixtures = properties.get("FIXTURES_REQUIRED", [])
            if str(directory) in self.words[name] or "installed" in fixtures:
                self.required[name] = {"all"}
            if (home := Path(properties["WORKING_DIRECTORY"])).is_relative_to(directory):
                self.added_in[home.relative_to(directory)].append(name)

    def _read_targets(self, directory: Path) -> None:
        for unit in json.loads((directory / "compile_commands.json").read_text()):
            sources, target = [unit["file"]], re.findall(r" -o \S*?([\w-]+)\.dir/", unit["command"])
            if "/Unity/" in unit["file"]:
                sources = re.findall(r'(?m)^#include "(.*)"', Path(unit["file"]).read_text())
            for source in (Path(x).resolve() for x in sources):
                if source.is_relative_to(ROOT):
                    self.targets[source.relative_to(ROOT)].update(target)

    def targets_with(self, file: Path) -> set[str]:
        """Returns the targets that compile the file, or for a header, the files in and below its directory."""
        if file.suffix != ".hpp":
            return self.targets.get(file, set())
        below = f"{file.parent}/"
        return {x for source, targets in self.targets.items() if str(source).startswith(below) for x in targets}

    def needs(self, suites: list[str]) -> set[str]:
        return {x for suite in suites for x in self.required[suite]}

    def suites_for(self, file: Path) -> list[str]:
        if own := [suite for suite, files in self.unit_tests.items() if file in files]:
            return own
        if listed := listed_suites(file):
            project = Path("server" if file.parts[0] == "server" else "")
            mirrors = (project / "test" / x for x in file.relative_to(project).parents)
            mirrored = [x for directory in mirrors for x in self.units_in.get(directory, [])]
            return [x for x in dict.fromkeys(listed + mirrored) if x in self.words]
        targets, names = self.targets_with(file), {file.name, str(ROOT / file), str(ROOT / file.parent)}
        users = [x for x, words in self.words.items() if targets & self.required[x] or names & words]
        if users or "bench" in file.parts:
            return users
        # A harness that no command names serves the suites of the nearest directory that has any.
        for directory in file.parents:
            if nearest := self.units_in[directory] + self.added_in[directory]:
                return nearest
        return []
