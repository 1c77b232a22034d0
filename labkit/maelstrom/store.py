"""The output files of a test, in `store/<workload>/<time>/`.

`store/latest` is the folder of the last test.

| file | what |
|---|---|
| results.json | the verdicts and the figures |
| history.jsonl | every operation's invocation and completion, as JSON lines in Jepsen's shape |
| messages.jsonl | every message, each time that something happened to it: sent, received or dropped |
| node-logs/n1.log | what the node wrote to stderr |
"""

from __future__ import annotations

import contextlib
import json
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from labkit.errors import LabkitError
from labkit.maelstrom.options import Options


class Files:
    """The folder of one test, with its open files. Raises LabkitError if it cannot be made.

    `echo` takes a line for each message that the options want logged.
    """

    def __init__(self, options: Options, echo: Callable[[str], None]):
        self.folder = _new_folder(options.store / options.workload)
        self._echo = echo
        self._echoed = {
            "send": options.log_net_send,
            "receive": options.log_net_recv,
            "drop": False,
        }
        self._history = (self.folder / "history.jsonl").open("w", encoding="utf-8")
        self._messages = (self.folder / "messages.jsonl").open("w", encoding="utf-8")
        latest = options.store / "latest"
        with contextlib.suppress(OSError):  # not every file system has symbolic links
            latest.unlink(missing_ok=True)
            latest.symlink_to(self.folder.relative_to(options.store), target_is_directory=True)

    def history(self, event: dict[str, Any]) -> None:
        self._history.write(json.dumps(event) + "\n")

    def message(self, event: dict[str, Any]) -> None:
        self._messages.write(json.dumps(event) + "\n")
        if self._echoed[event["event"]]:
            body = json.dumps(event["body"])
            self._echo(
                f"{event['time']:.3f} s  {event['event']:<7}  {event['src']} -> {event['dest']}  "
                f"{body}"
            )

    def results(self, data: dict[str, Any]) -> None:
        (self.folder / "results.json").write_text(
            json.dumps(data, indent=2, default=str) + "\n", encoding="utf-8"
        )

    def close(self) -> None:
        self._history.close()
        self._messages.close()


def _new_folder(parent: Path) -> Path:
    """A folder named after the time; with a number, if another test began in the same second."""
    stamp = time.strftime("%Y%m%dT%H%M%S")
    number = 0
    while True:
        folder = parent / (f"{stamp}-{number}" if number else stamp)
        try:
            folder.mkdir(parents=True)
            return folder
        except OSError as error:
            if not folder.exists():
                why = (
                    f"the results cannot be kept in {folder}: {error.strerror}; choose another "
                    "--store"
                )
                raise LabkitError(why) from None
            number += 1
