"""An IPython extension that writes every animation of a notebook to a file.

`tests.notebooks.executor.execute` loads it into the notebook's kernel, and runs `LAST_CELL` after
the notebook's own cells.
"""

import json
import os
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from labkit.view import Replay, take_over
from tests.notebooks.take_over_trial import why_not_taken_over

FOLDER_VARIABLE = "LABKIT_ANIMATIONS"
LAST_CELL = f"import {__name__}; {__name__}.write_animations()"


@dataclass
class ShownReplay:
    """A replay that the notebook has shown.

    Attributes:
        recording: What its player was given, as JSON.
        offer: What it can be taken over from.
        key: The key of that offer, or "" if there is none.
    """

    recording: str
    offer: take_over.Offer | None = None
    key: str = ""


# By the id of the live view or else by the replay itself, in the order of their appearance. A live
# view renews its recording whenever its cluster runs on, and the last one counts.
_shown: dict[object, ShownReplay] = {}


def load_ipython_extension(shell: Any) -> None:
    """Start noting the replays that are shown."""
    player_data = Replay.player_data
    register = take_over.register
    latest = ShownReplay(recording="")

    def noted_player_data(replay: Replay) -> dict[str, Any]:
        nonlocal latest
        data = player_data(replay)
        latest = ShownReplay(recording=json.dumps(data))
        _shown[replay.live or replay] = latest
        return data

    def noted_register(offer: take_over.Offer, page: str) -> str:
        latest.offer = offer
        latest.key = register(offer, page)
        return latest.key

    Replay.player_data = noted_player_data
    take_over.register = noted_register


def write_animations() -> None:
    """Try to take over each replay, and write it to a numbered file with the result."""
    folder = Path(os.environ[FOLDER_VARIABLE])
    for number, shown in enumerate(list(_shown.values()), start=1):
        recording = json.loads(shown.recording)
        is_live = recording["run"] is not None
        problem = None if is_live else why_not_taken_over(recording, shown.offer, shown.key)
        animation = {
            "number": number,
            "title": recording["title"],
            "recording": shown.recording,
            "take_over_problem": problem,
        }
        (folder / f"{number:03}.json").write_text(json.dumps(animation), encoding="utf-8")
