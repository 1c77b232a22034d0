"""A recorded run that plays without kernel or network: in a saved notebook, an exported page, a
feedback file.
"""

from __future__ import annotations

import json
from collections.abc import Iterable
from dataclasses import replace
from html import escape
from pathlib import Path
from typing import Any

from labkit.display import STYLE
from labkit.engine.trace import Trace
from labkit.view import assets
from labkit.view.director import Focus, say, story
from labkit.view.evidence import evidence as verdict_evidence
from labkit.view.evidence import violation
from labkit.view.fallback import NOTICE
from labkit.view.layout import positions
from labkit.view.poster import poster, poster_svg
from labkit.view.scene import Scene, moment
from labkit.view.views import COMPACT, chosen, chosen_layout, height

# A page in a sandboxed frame cannot see its host's theme, but it knows its own height: the last
# digit of the height tells it the theme (0: light, 4: dark, 8: whatever the system prefers).
FRAME_STYLE = """
.labkit-replay{position:relative;container-type:inline-size;min-height:120px}
.labkit-replay[hidden]{display:none}
.labkit-replay .labkit-hold{--more:0px;position:relative;overflow:auto;
height:calc(var(--high) + var(--more) + var(--theme,8px))}
.labkit-replay .labkit-hold:has(iframe){overflow:hidden}
.labkit-replay iframe{position:absolute;inset:0;width:100%;height:100%;border:0;background:transparent;
color-scheme:light}
@container (max-width:880px){.labkit-replay .labkit-hold{--more:30px}}
@container (max-width:760px){.labkit-replay .labkit-hold{--more:60px}}
@container (max-width:480px){.labkit-replay .labkit-hold{--more:120px}}
.labkit-replay .labkit-hold.labkit-small{--more:0px}
@container (max-width:580px){.labkit-replay .labkit-hold.labkit-small{--more:130px}}
body[data-jp-theme-light="true"] .labkit-hold,body.vscode-light .labkit-hold{--theme:0px}
body[data-jp-theme-light="false"] .labkit-hold,body.vscode-dark .labkit-hold{--theme:4px}
.jp-OutputArea-child:not(:has(.labkit-live)):has(+ .jp-OutputArea-child .labkit-replay[data-live]){display:none}
.jp-OutputArea-child:has(.labkit-live) + .jp-OutputArea-child:has(.labkit-replay){display:none}
"""


class Replay:
    """The animation of a recorded run.

    It is shown as the last expression of a cell; `save` writes a standalone page.

    trace: a `Trace`, a cluster, or the result of `trace.document()`. marks: the events to
    highlight; by default `trace.marks`. at: where it opens: an event number (int) or virtual
    seconds (float); by default the first violation, or else the start. speed: a constant rate, in
    virtual seconds per real second. By default, playback slows down where something happens. views:
    the names of the views to open, in order, such as `["cluster", "logs"]`; by default those that a
    document names under "views", or else "cluster". evidence: a checker's verdict on this trace's
    history, from which the view "history" shows the linearization points or the operation that
    cannot be linearized. layout: "full", "compact" (a small picture of the cluster alone) or "minimal"
    (no controls but Play). focus: title, watch, says, start, end and outcome; see
    `labkit.view.director.Focus`.

    Raises LabkitError for an unknown view, or a verdict on another run.
    """

    def __init__(
        self,
        trace: Any,
        *,
        marks: list[dict[str, Any]] | None = None,
        at: int | float | None = None,
        speed: float | None = None,
        views: Iterable[str] | None = None,
        evidence: Any = None,
        layout: str = "full",
        **focus: Any,
    ):
        self.layout = chosen_layout(layout)
        document = dict(
            trace if isinstance(trace, dict) else getattr(trace, "trace", trace).document()
        )
        own = document.pop("views", None)
        self.views = chosen(own if views is None and layout == "full" else views)
        self._focus = Focus(**focus)
        if callable(self._focus.outcome):  # now, since the cluster may run on
            self._focus = replace(self._focus, outcome=self._focus.outcome(trace))
        if focus:
            self._focus.check(Trace.from_document(document))
            document["title"] = self._focus.title or document["title"]
        if evidence is not None:
            document["evidence"] = verdict_evidence(evidence, document)
            document["marks"] = [
                *(document.get("marks") or []),
                *violation(document["evidence"], document),
            ]
        if marks is not None:
            document["marks"] = list(marks)
        self.document = document
        self.speed = speed
        marks = document.get("marks") or []
        self.at: int | float = (
            at if at is not None else marks[0]["seq"] if marks else float(self._focus.start)
        )
        self.live: str | None = None

    @property
    def moment(self) -> Scene:
        """The scene at which the replay opens."""
        if isinstance(self.at, int):
            return moment(self.document, seq=self.at)
        return moment(self.document, time=self.at)

    def poster(self) -> str:
        """The opening moment as an SVG picture with a text alternative."""
        return poster_svg(self.document, self.moment)

    def fragment(self) -> str:
        """HTML to embed in a page: the player in an iframe, over a still picture for pages without
        scripts.
        """
        live = f' data-live="{self.live}"' if self.live else ""
        note = "<p>This is a still image of a recording. It plays here if scripts are allowed.</p>"
        if phrases := self._focus.outcome_of(None):
            note = f"<p><b>Outcome:</b> {escape(' '.join(map(say, phrases)))}</p>{note}"
        hold = "labkit-hold" if self.layout == "full" else "labkit-hold labkit-small"
        return (
            f'<div class="labkit-replay"{live}><style>{STYLE}{_flat(FRAME_STYLE)}</style>'
            f"{NOTICE if self.live else ''}"
            f'<div class="{hold}" style="--high:{self._height()}px">{poster(self.document, self.moment, note)}'
            f'<iframe sandbox="allow-scripts" loading="lazy" title="{escape(self._name())}: a recording of the run"'
            f' srcdoc="{escape(self._page(still=False))}"></iframe></div></div>'
        )

    def html(self, *, still: bool = True) -> str:
        """The replay as a standalone HTML page.

        With `still=False` it is for an iframe: no heading, no still image.
        """
        return self._page(still=still)

    def save(self, path: str | Path) -> Path:
        """Write the standalone page to the file `path`, and return the path."""
        path = Path(path)
        path.write_text(self.html(), encoding="utf-8")
        return path

    def _repr_mimebundle_(self, include: Any = None, exclude: Any = None) -> dict[str, str]:
        return {"text/html": self.fragment(), "text/plain": repr(self)}

    def __repr__(self) -> str:
        return (
            f"Replay of {self._name()}: {len(self.document['events']['time'])} events. "
            f"{self.moment.sentence()}."
        )

    def _height(self) -> int:
        """Pixels that the player needs."""
        if self.layout != "full":
            return COMPACT[self.layout]
        longest = max(
            (len(str(mark.get("label", ""))) for mark in self.document.get("marks") or []),
            default=-1,
        )
        banner = 0 if longest < 0 else 40 + 20 * (longest // 80)  # its text may take several lines
        runs = min(150, 14 + 25 * len(self.document["runs"])) if "runs" in self.document else 0
        return -(-(height(self.views, self.document) + banner + runs) // 10) * 10

    def _name(self) -> str:
        return str(self.document.get("title") or "a cluster")

    def _page(self, *, still: bool) -> str:
        body = ""
        player = assets.packed_player()
        if still:
            head = f'<h1 class="lk-heading">{escape(self._name())}</h1>'
            body = f'<main>{head}<div id="labkit-poster">{poster(self.document, self.moment)}</div></main>'
        style = f":root{{color-scheme:light dark}}{STYLE}" if still else ""
        return (
            '<!DOCTYPE html><html lang="en"><head><meta charset="utf-8">'
            '<meta name="viewport" content="width=device-width">'
            f"<title>{escape(self._name())}</title><style>{style}</style></head>"
            f'<body>{body}<script type="text/plain" id="labkit-run">{self._packed()}</script>'
            f'<script type="text/plain" id="labkit-player">{player}</script>'
            f'<script type="module">{assets.script("loader.js")}</script></body></html>'
        )

    def _packed(self) -> str:
        document = self.document
        at = (
            {"seq": self.at, "time": 0}
            if isinstance(self.at, int)
            else {"seq": None, "time": self.at}
        )
        if "runs" in document:
            runs = [
                run | {"events": _rounded(run["events"])} if "events" in run else run
                for run in document["runs"]
            ]
            document = document | {"runs": runs}
        if self._focus == Focus():  # the functions of a focus compare times with those of the trace
            document = document | {"events": _rounded(document["events"])}
        # of the times that the player has
        told = document.get("story") or story(document, self._focus)
        whole = document | {
            "story": told,
            "now": max(document["now"], (told.get("outcome") or {"from": 0.0})["from"]),
            "layout": self.layout,
            "positions": document.get("positions")
            or positions(document["nodes"], document.get("edges"), document["events"]),
            "at": at,
            "speed": self.speed,
            "views": self.views,
            "run": self.live,
        }
        return assets.pack(json.dumps(whole, separators=(",", ":")))


def _rounded(events: dict[str, list[Any]]) -> dict[str, list[Any]]:
    """Times to a nanosecond, which packs into less."""
    due = [None if due is None else round(due, 6) for due in events["due"]]
    return events | {"time": [round(time, 9) for time in events["time"]], "due": due}


def _flat(css: str) -> str:
    return " ".join(css.split())
