"""An IPython extension that writes every animation of a notebook to a file.

`tools.executor.execute` loads it into the notebook's kernel, and runs `last_cell` after
the notebook's own cells.
"""

import json
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from labkit.authoring import Attempt
from labkit.catalog import current_course
from labkit.course.notebook.challenges import challenges_of
from labkit.debugger.bridge import kernel_bridge
from labkit.kernel import main_loop, shell
from labkit.view import Replay, take_over
from tools.take_over_trial import why_not_taken_over


@dataclass
class ShownReplay:
    """A replay that the notebook has shown.

    Attributes:
        recording: What its player was given, as JSON.
        offer: What it can be taken over from.
        key: The key of that offer, or "" if there is none.
        stands_in_for_live_view: Whether it is the static version of a live view.
    """

    recording: str
    offer: take_over.Offer | None = None
    key: str = ""
    stands_in_for_live_view: bool = False


# By the id of the live view or else by the replay itself, in the order of their appearance. A live
# view renews its recording whenever its cluster runs on, and the last one counts.
_shown: dict[object, ShownReplay] = {}


def load_ipython_extension(_shell: Any) -> None:
    """Start noting the replays that are shown."""
    player_data = Replay.player_data
    register = take_over.register
    latest = ShownReplay(recording="")

    def noted_player_data(replay: Replay) -> dict[str, Any]:
        nonlocal latest
        data = player_data(replay)
        latest = ShownReplay(recording=json.dumps(data), stands_in_for_live_view=bool(replay.live))
        _shown[replay.live or replay] = latest
        return data

    def noted_register(offer: take_over.Offer, page: str) -> str:
        latest.offer = offer
        latest.key = register(offer, page)
        return latest.key

    Replay.player_data = noted_player_data
    take_over.register = noted_register


def last_cell(notebook: Path, folder: Path) -> str:
    """Return the code that writes the animations of a notebook into a folder."""
    arguments = f"{str(notebook.resolve())!r}, {str(folder.resolve())!r}"
    return f"import {__name__}; {__name__}.write_animations({arguments})"


def write_animations(notebook: str, folder: str) -> None:
    """Write the fields of each `Animation` to a numbered file."""
    animations = [*_replays(), *_pictures_of_challenges(notebook)]
    for number, animation in enumerate(animations, start=1):
        text = json.dumps({"number": number} | animation)
        Path(folder, f"{number:03}.json").write_text(text, encoding="utf-8")


def _replays() -> Iterator[dict[str, Any]]:
    """Yield each replay that was shown, after trying to take it over."""
    for shown in list(_shown.values()):
        recording = json.loads(shown.recording)
        yield {
            "title": recording["title"],
            "recording": shown.recording,
            "take_over_problem": _take_over_problem(shown, recording),
        }


def _take_over_problem(shown: ShownReplay, recording: dict[str, Any]) -> str | None:
    if shown.stands_in_for_live_view:
        return None
    if shown.offer is None or shown.key not in kernel_bridge().offered:
        return "it has no button for taking over"
    return why_not_taken_over(recording, shown.offer, main_loop())


def _pictures_of_challenges(notebook: str) -> Iterator[dict[str, Any]]:
    """Yield how each goal of a unit's challenges opens, and how its solution ends."""
    units = [unit for unit in current_course().units if unit.solved.resolve() == Path(notebook)]
    for challenge in challenges_of(units[0]) if units else ():
        for index in range(len(challenge.goals)):
            attempt = Attempt(challenge, index, find=shell().user_ns.__getitem__)
            opening_time = float(attempt.cluster.now)
            attempt.solve()
            replay = Replay(
                attempt.cluster,
                at=opening_time,
                views=challenge.views,
                speed=challenge.speed,
                **vars(challenge.focus),
            )
            yield {
                "title": f"challenge {challenge.name!r}, goal {index + 1}",
                "recording": json.dumps(replay.player_data()),
                "is_challenge": True,
            }
