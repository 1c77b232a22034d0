"""An IPython extension that writes every animation of a notebook to a file.

`tests.notebooks.executor.execute` loads it into the notebook's kernel.
"""

import json
import os
from pathlib import Path
from typing import Any

from labkit.view import Replay

FOLDER_VARIABLE = "LABKIT_ANIMATIONS"


class Recorder:
    """Writes the animations to numbered files in a folder, in the order in which they appear."""

    def __init__(self, shell: Any, folder: Path):
        self._shell = shell
        self._folder = folder
        self._numbers: dict[object, int] = {}

    def add(self, replay: Replay, recording: dict[str, Any]) -> None:
        """Write what the player of a replay is given."""
        # A live view renews its recording whenever its cluster runs on. The last one counts.
        number = self._numbers.setdefault(replay.live or replay, len(self._numbers) + 1)
        file = self._folder / f"{number:03}.json"
        file.write_text(json.dumps(recording), encoding="utf-8")


def load_ipython_extension(shell: Any) -> None:
    """Start recording."""
    recorder = Recorder(shell, Path(os.environ[FOLDER_VARIABLE]))
    player_data = Replay.player_data

    def recorded_player_data(replay: Replay) -> dict[str, Any]:
        recording = player_data(replay)
        recorder.add(replay, recording)
        return recording

    Replay.player_data = recorded_player_data
