#!/usr/bin/env python3
"""Prints a JSON Web Token for `rollcall gateway --jwt-secret-file SECRET_FILE`.

    make_token.py SECRET_FILE USER

The token is valid for an hour. It lets the user read, join and broadcast in the topics "room:*".
A real backend would issue such a token at login, with the JWT library of its language.
"""

import base64
import hmac
import json
import sys
import time
from pathlib import Path


def encode(data: bytes) -> bytes:
    return base64.urlsafe_b64encode(data).rstrip(b"=")


def make_token(secret: bytes, user: str) -> str:
    header = {"alg": "HS256", "typ": "JWT"}
    claims = {
        "sub": user,
        "topics": {"room:*": ["read", "track", "broadcast"]},
        "exp": int(time.time()) + 3600,
    }
    signed = b".".join(encode(json.dumps(part).encode()) for part in (header, claims))
    return (signed + b"." + encode(hmac.digest(secret, signed, "sha256"))).decode()


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit("usage: make_token.py SECRET_FILE USER")
    print(make_token(Path(sys.argv[1]).read_bytes().strip(), sys.argv[2]))
