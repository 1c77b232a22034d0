"""The live view: a widget that plays the trace and asks the kernel for more of it.

The kernel only answers. The player in the browser plays what it has, and asks the cluster to run on
shortly before it gets there; so a slow kernel makes the picture wait, never stutter, and two views
of one cluster never disagree.
"""

from __future__ import annotations

import asyncio
import time
import traceback
import uuid
from collections.abc import Iterable
from contextlib import suppress
from typing import Any

import anywidget
import traitlets

from labkit.errors import LabkitError
from labkit.view import assets
from labkit.view.director import Director, Focus
from labkit.view.kernel import main_loop, shell
from labkit.view.layout import READ, Place, positions
from labkit.view.replay import Replay
from labkit.view.runs import Branches
from labkit.view.views import chosen, chosen_layout
from labkit.view.window import last

WINDOW = 5_000  # events in one message
SLICE = 0.05  # real seconds that one request may run the cluster
NOTICE = 1 / 30  # real seconds between two notices that the trace has grown
KEPT_EVENTS = 30_000  # in a saved recording, at most: about half a megabyte
# virtual seconds between the last event of a cluster that has come to rest and its outcome
HOLD = 0.02
KEEP = 0.4  # real seconds of quiet before the saved recording is made anew
# how much further a preview runs, at most
PREVIEW_EVENTS = 1_000
PREVIEW_SECONDS = 30.0


class LiveView(anywidget.AnyWidget):
    """The widget of one `show()`: it answers the player's requests on the kernel's main loop."""

    _esm = traitlets.Unicode().tag(sync=True)
    _css = traitlets.Unicode().tag(sync=True)
    header = traitlets.Dict().tag(sync=True)
    speed = traitlets.Float(None, allow_none=True).tag(sync=True)
    views = traitlets.List(traitlets.Unicode()).tag(sync=True)

    def __init__(
        self,
        cluster: Any,
        loop: asyncio.AbstractEventLoop,
        *,
        speed: float | None,
        views: Iterable[str] | None = None,
        at: float | None = None,
        layout: str = "full",
        focus: Focus | None = None,
    ):
        self._focus = focus or Focus()
        has_begun = cluster.now and any(cluster.trace.select("deliver", "drop"))
        # when the outcome is stated
        self._stop = cluster.now if self._focus.outcome and has_begun else None
        self._outcomes: dict[int, dict[str, Any]] = {}  # by run, at that time
        self._cluster = cluster
        self._loop = loop
        self._handle: Any = None
        self._open_at: float | None = cluster.now if at is None else at
        self._stays = at is not None  # where it opens, instead of playing on from there to now
        self._mine = False
        self._noticed = 0.0
        self._notice: asyncio.TimerHandle | None = None
        self._keeping: asyncio.TimerHandle | None = None
        self._kept: tuple[Any, ...] = ()
        self._awaits_end = False
        self._runs = Branches(cluster)
        self._shown = 0  # the run that was looked at last
        self._bookmarks: list[dict[str, Any]] = []
        self._directors: dict[int, Director] = {}  # by run
        header = cluster.trace.header()
        header.pop("marks", None)
        header |= {
            "positions": self._positions(),
            "run": uuid.uuid4().hex[:12],
            "layout": chosen_layout(layout),
        }
        header["title"] = self._focus.title or header["title"]
        frontend = {"_esm": assets.script("widget.js"), "_css": assets.style()}
        super().__init__(
            **frontend,
            header=header,
            speed=speed,
            views=chosen(views),
        )
        self._unwatch = [cluster.watch(lambda: self._grown(0))]
        self.on_msg(self._heard)

    def _positions(self) -> list[Place]:
        """Where nodes stand. Who talks to whom is known once the run has begun."""
        trace = self._cluster.trace
        return positions(trace.nodes, trace.edges, trace.columns(0, min(len(trace), READ)))

    def keep_in(self, handle: Any) -> None:
        """Keep a recording in this display, so that a saved notebook holds one."""
        self._handle = handle

    def recording(self, at: float | None = None) -> Replay:
        """A replay of the run that was viewed last.

        It opens at the virtual time `at`, by default the current one.
        """
        cluster = self._runs[self._shown].cluster
        at = float(cluster.now if at is None else at)
        kept_events = last(cluster.trace, KEPT_EVENTS)
        story = self._story(self._shown)
        since = kept_events.get("left_out", {"until": -1.0})["until"]
        captions = [caption for caption in story["captions"] if caption["to"] > since]
        kept_events |= {"story": story | {"captions": captions}, "positions": self._positions()}
        kept_events["title"] = self.header["title"]
        layout = self.header["layout"]
        replay = Replay(kept_events, speed=self.speed, at=at, views=self.views, layout=layout)
        missing = replay.document.get("left_out", {"events": 0})["events"]
        kept = [
            mark | {"count": mark["count"] - missing}
            for mark in self._bookmarks
            if mark["count"] > missing
        ]
        if kept:
            replay.document["bookmarks"] = kept
        replay.document |= self._runs.recorded(self._shown, KEPT_EVENTS)
        replay.live = self.header["run"]
        return replay

    def preview(self) -> Replay:
        """A replay for a page without a kernel.

        If the view opens at the present, it shows what Play would show.
        """
        opens = float(self._open_at or 0.0)
        replay = self.recording(opens)
        if not self._stays and self._stop is None:
            with suppress(LabkitError):  # a cluster that was changed from outside cannot be forked
                later = self._cluster.fork()
                limit = len(self._cluster.trace) + PREVIEW_EVENTS
                later.run(
                    until=lambda _: len(later.trace) > limit or not later.loop.heap,
                    limit=PREVIEW_SECONDS,
                )
                options = {
                    "speed": self.speed,
                    "views": self.views,
                    "layout": self.header["layout"],
                }
                replay = Replay(later, at=opens, **options, **vars(self._focus))
        replay.live = None
        return replay

    def __repr__(self) -> str:
        nodes = len(self.header["nodes"])
        return (
            f"{self.header['title']}, live: {nodes} nodes. If no kernel is running, see the "
            "recording below."
        )

    def _heard(self, widget: Any, message: dict[str, Any], buffers: Any) -> None:
        """May be called on another thread: only hands over."""
        self._loop.call_soon_threadsafe(self.answer, message)

    def answer(self, message: dict[str, Any]) -> None:
        """Handle a request from the player, and send it what is new."""
        kind = message.get("type")
        have = message.get("have") or 0
        run = message.get("run") or 0
        captions = message.get("captions") or 0
        if not 0 <= run < len(self._runs):
            return  # of a page that was open before the kernel was restarted
        if kind == "hello":
            now = self._runs[run].cluster.now
            more: dict[str, Any] = {
                "open_at": now if self._open_at is None else self._open_at,
                "bookmarks": self._bookmarks,
            }
            self._send_events(
                run, "hello", have, runs=self._runs.described(), stay=self._stays, **more
            )
            self._open_at = None
            self._stays = False
        elif kind == "pull":
            self._send_events(run, "pull", have, captions=captions)
        elif kind == "advance":
            error = self._try(self._advance, run, float(message["to"]))
            self._send_events(run, "advance", have, captions=captions, error=error)
        elif kind == "fault":
            error = self._try(self._runs.strike, run, *_deed(message))
            self._send_events(run, "fault", have, captions=captions, error=error)
        elif kind == "fork":
            self._fork(run, float(message["time"]), int(message["count"]), message)
        elif kind == "settled":
            self._shown = run
            self._keep_soon(message.get("at"))
        elif kind == "bookmarks":
            self._bookmarks = list(message.get("bookmarks") or [])
            self._keep_soon(message.get("at"))

    def _story(self, run: int, have: int = 0) -> dict[str, Any]:
        """The story of a run, for a player that already has its first `have` captions."""
        if run not in self._directors:
            self._directors[run] = Director(self._runs[run].cluster.trace, self._focus)
        return self._directors[run].since(have) | {"outcome": self._outcome(run)}

    def _outcome(self, run: int) -> dict[str, Any] | None:
        """The outcome of a run in which nothing more can happen, or else the one at the time when
        the view was made.
        """
        cluster = self._runs[run].cluster
        if cluster.started and not cluster.loop.heap and len(cluster.trace):
            phrases = (
                self._focus.outcome_of(cluster)
                or self._directors[run].summary()
                or [["Nothing else happens."]]
            )
            return {"from": cluster.trace[-1].time + HOLD, "phrases": phrases}
        if cluster.now == self._stop and run not in self._outcomes:
            self._outcomes[run] = {
                "from": cluster.now,
                "to": cluster.now,
                "phrases": self._focus.outcome_of(cluster),
            }
        return self._outcomes.get(run)

    def _fork(self, run: int, time: float, count: int, message: dict[str, Any]) -> None:
        error = self._try(self._runs.fork, run, time, count, *_deed(message))
        if error is None:
            run = self._shown = len(self._runs) - 1
            self._unwatch.append(self._runs[run].cluster.watch(lambda: self._grown(run)))
        self.send({"type": "forked", "run": run, "runs": self._runs.described(), "error": error})

    def _try(self, do: Any, *args: Any) -> str | None:
        self._mine = True
        try:
            do(*args)
        except LabkitError as error:
            return str(error)
        except Exception as error:
            traceback.print_exc()
            return f"{type(error).__name__}: {error}"
        finally:
            self._mine = False
        return None

    def _advance(self, run: int, to: float) -> None:
        """Run towards `to`, in parts, for as long as one slice of real time lasts."""
        cluster = self._runs[run].cluster
        if self._stop is not None and cluster.now < self._stop:
            to = min(to, self._stop)
        end = time.perf_counter() + SLICE
        part = (to - cluster.now) / 8
        while cluster.now < to and time.perf_counter() < end:
            cluster.advance(min(to, cluster.now + max(part, 1e-6)))

    def _send_events(
        self,
        run: int,
        answers: str,
        start: int,
        *,
        captions: int = 0,
        error: str | None = None,
        **more: Any,
    ) -> None:
        cluster = self._runs[run].cluster
        trace = cluster.trace
        faults = cluster.faults
        length = len(trace)
        start = min(start, length)
        stop = min(length, start + WINDOW)
        columns = trace.columns(start, stop)
        if start < READ or "add" in columns["kind"]:
            more["positions"] = self._positions()
        message = {
            "type": "events",
            "run": run,
            "answers": answers,
            "start": start,
            "columns": columns,
            "story": self._story(run, captions),
            "length": length,
            "now": cluster.now,
            "faults": str(faults),
            "fault_count": len(faults),
            "marks": trace.marks,
            "error": error,
        }
        self.send(message | more)

    def _grown(self, run: int) -> None:
        """The trace grew.

        If others did it, the player is told, but no more often than it can use.
        """
        if self._mine:
            return
        self._keep_when_cell_ends()
        if time.monotonic() - self._noticed >= NOTICE:
            self._send_notice(run)
        elif self._notice is None:
            self._notice = self._loop.call_later(NOTICE, self._send_notice, run)

    def _send_notice(self, run: int) -> None:
        self._notice = None
        self._noticed = time.monotonic()
        cluster = self._runs[run].cluster
        self.send({"type": "more", "run": run, "now": cluster.now, "length": len(cluster.trace)})

    def _keep_when_cell_ends(self) -> None:
        """The recording is part of the output of the cell that ran the cluster, not of some moment
        after it.
        """
        if shell() is None:
            self._keep_soon()
        elif not self._awaits_end:
            self._awaits_end = True
            shell().events.register("post_run_cell", self._cell_ended)

    def _cell_ended(self, result: Any) -> None:
        self._awaits_end = False
        shell().events.unregister("post_run_cell", self._cell_ended)
        self._keep(None)

    def _keep_soon(self, at: float | None = None) -> None:
        if self._keeping is not None:
            self._keeping.cancel()
        self._keeping = self._loop.call_later(KEEP, self._keep, at)

    def _keep(self, at: float | None) -> None:
        self._keeping = None
        cluster = self._runs[self._shown].cluster
        lengths = tuple(len(run.cluster.trace) for run in self._runs)
        state = (self._shown, lengths, cluster.now, at, repr(self._bookmarks), *self.views)
        if self._handle is not None and state != self._kept:
            self._kept = state
            self._handle.update(self.recording(at))

    def close(self) -> None:
        """Stop watching the cluster, and close the widget."""
        for unwatch in getattr(self, "_unwatch", []):
            unwatch()
        for timer in (self._notice, self._keeping):
            if timer is not None:
                timer.cancel()
        super().close()


def _deed(message: dict[str, Any]) -> tuple[Any, ...]:
    return message.get("action"), message.get("args") or [], message.get("options") or {}


def show(
    cluster: Any,
    *views: str,
    speed: float | None = None,
    at: float | None = None,
    layout: str = "full",
    **focus: Any,
) -> None:
    """Show `cluster` live, with its controls. Outside a notebook, print its current state.

    views: the names of the views to open, in order, as in `show(cluster, "cluster", "logs")`; by
    default "cluster". speed: a constant rate, in virtual seconds per real second. By default,
    playback slows down where something happens. at: the virtual time at which the view opens; by
    default `start`, or else now. layout: "full", "compact" or "minimal", as for
    `Replay`. focus: title, watch, says, start, end and outcome; see `labkit.view.director.Focus`.
    The animation stops and states its outcome when nothing more can happen; if `outcome` is given,
    also at the cluster's current time.

    Raises LabkitError for an unknown view, and for a time that the run has not reached.
    """
    shown = chosen(views)
    about = Focus(**focus)
    about.check(cluster.trace)
    at = focus.get("start") if at is None else at
    if at is not None and not 0 <= at <= cluster.now:
        raise LabkitError(
            f"at={at:g}: the run has only reached {cluster.now:g} s; run the cluster longer, or "
            "choose an earlier time"
        )
    loop = main_loop()
    if loop is None:
        print(repr(Replay(cluster.trace, at=float(cluster.now if at is None else at))))
        return
    from IPython.display import display

    opens = None if at is None else float(at)
    pace = None if speed is None else float(speed)
    view = LiveView(
        cluster,
        loop,
        views=shown,
        speed=pace,
        at=opens,
        layout=layout,
        focus=about,
    )
    display(view)
    handle = display(view.recording(at), display_id=True)
    view.keep_in(handle)
