"""The output files of a test, in `store/<workload>/<time>/`.

`store/latest` links to the folder of the last test. A folder holds:

- `results.json`: the verdicts and the statistics;
- `history.jsonl`: the invocation and the completion of every operation, in Jepsen's format;
- `messages.jsonl`: a line for each time that a message was sent, received or dropped;
- `node-logs/n1.log` and so on: what each node wrote to stderr.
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


class OutputFolder:
    """The folder of one test, with its open files.

    Args:
        options: The options of the test.
        echo: Is called with a line for each message that the options ask to be shown.

    Raises:
        LabkitError: The folder cannot be created.
    """

    def __init__(self, options: Options, echo: Callable[[str], None]):
        self.folder = _new_folder(options.store / options.workload)
        self._echo = echo
        self._is_echoed = {
            "send": options.log_net_send,
            "receive": options.log_net_recv,
            "drop": False,
        }
        self._history_file = (self.folder / "history.jsonl").open("w", encoding="utf-8")
        self._messages_file = (self.folder / "messages.jsonl").open("w", encoding="utf-8")
        latest_link = options.store / "latest"
        with contextlib.suppress(OSError):  # Not every file system has symbolic links.
            latest_link.unlink(missing_ok=True)
            latest_link.symlink_to(self.folder.relative_to(options.store), target_is_directory=True)

    def write_event(self, event: dict[str, Any]) -> None:
        self._history_file.write(json.dumps(event) + "\n")

    def write_message(self, entry: dict[str, Any]) -> None:
        self._messages_file.write(json.dumps(entry) + "\n")
        if self._is_echoed[entry["event"]]:
            route = f"{entry['src']} -> {entry['dest']}"
            body = json.dumps(entry["body"])
            self._echo(f"{entry['time']:.3f} s  {entry['event']:<7}  {route}  {body}")

    def write_results(self, results: dict[str, Any]) -> None:
        text = json.dumps(results, indent=2, default=str) + "\n"
        (self.folder / "results.json").write_text(text, encoding="utf-8")

    def close(self) -> None:
        self._history_file.close()
        self._messages_file.close()


def _new_folder(parent: Path) -> Path:
    """Create a folder that is named after the time, with a suffix if that name is taken."""
    timestamp = time.strftime("%Y%m%dT%H%M%S")
    suffix = 0
    while True:
        folder = parent / (f"{timestamp}-{suffix}" if suffix else timestamp)
        try:
            folder.mkdir(parents=True)
            return folder
        except OSError as error:
            if not folder.exists():
                raise LabkitError(
                    f"the results cannot be kept in {folder}: {error.strerror}; "
                    "choose another --store"
                ) from None
            suffix += 1
