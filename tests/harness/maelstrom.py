"""Talks to `labkit maelstrom serve` through its pipes, as Maelstrom would."""

import json
import subprocess
import sys
from typing import Any


class Served:
    """A node in a process of its own."""

    def __init__(self, *arguments: str, name: str, node_id: str = "n1"):
        command = [sys.executable, "-m", "labkit.cli", "maelstrom", "serve", name, *arguments]
        pipe = subprocess.PIPE
        self.process = subprocess.Popen(
            command, stdin=pipe, stdout=pipe, stderr=pipe, text=True, bufsize=1
        )
        self.id = node_id
        self.sent = 0

    def __enter__(self) -> "Served":
        return self

    def __exit__(self, *exception: object) -> None:
        self.process.kill()
        self.process.communicate()

    def write(self, body: dict[str, Any], src: str = "c1") -> None:
        assert self.process.stdin is not None
        self.process.stdin.write(
            json.dumps({"id": 0, "src": src, "dest": self.id, "body": body}) + "\n"
        )
        self.process.stdin.flush()

    def read(self) -> dict[str, Any]:
        assert self.process.stdout is not None
        return json.loads(self.process.stdout.readline())

    def ask(self, type: str, *, peer: "Served | None" = None, **fields: Any) -> dict[str, Any]:
        """Return the reply to a request. What the node sends to `peer` before it is delivered."""
        self.sent += 1
        self.write({"type": type, "msg_id": self.sent, **fields})
        answer = self.read()
        while peer is not None and answer["dest"] == peer.id:
            peer.write(answer["body"], src=self.id)
            answer = self.read()
        assert (answer["src"], answer["dest"]) == (self.id, "c1"), answer
        assert answer["body"].pop("in_reply_to") == self.sent
        return answer["body"]

    def init(self, *peers: str) -> "Served":
        self.sent += 1
        self.write(
            {"type": "init", "msg_id": self.sent, "node_id": self.id, "node_ids": [self.id, *peers]}
        )
        return self

    def end(self) -> tuple[int, str]:
        """The exit status after the end of stdin, and what it logged."""
        _, errors = self.process.communicate(timeout=30)
        return self.process.returncode, errors
