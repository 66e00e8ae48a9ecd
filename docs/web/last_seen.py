"""Records when each user was last online. Replace load, checkpoint and save with calls to your database."""

import http.client
import json
import sys
import time
import urllib.request
from collections.abc import Iterator
from typing import Any, Optional


def load() -> tuple[set[str], int]:  # the keys that are saved as online, and the last checkpoint
    return set(), 0


def checkpoint(known: int) -> None:
    pass


def save(key: str, last_seen: Optional[int]) -> None:  # None means online
    print(json.dumps([key, last_seen]), flush=True)


def events() -> Iterator[dict[str, Any]]:
    while True:
        url = "http://127.0.0.1:4000/api/changes?topic=online"  # append a fresh backend token
        try:
            with urllib.request.urlopen(url, timeout=45) as stream:
                yield from (json.loads(line[5:]) for line in stream if line.startswith(b"data:"))
        except (OSError, ValueError, http.client.HTTPException) as error:
            yield {"event": "end", "message": error}
        time.sleep(1)


online, known = load()
present: set[str] = set()
for x in events():
    if x["event"] == "end":
        print(x["message"], file=sys.stderr)
        present = set()
    elif x["event"] == "reset":
        present = set()
    elif x["event"] == "present":
        present.add(x["key"])
    elif x["event"] == "synced":
        for key in online ^ present:
            save(key, None if key in present else known)
        online = present
    elif x.get("first"):
        online.add(x["key"])
        save(x["key"], None)
    elif x.get("last"):
        online.discard(x["key"])
        save(x["key"], x["time"])
    if online is present:
        known = x["time"]
        checkpoint(known)
