"""The cut: which beats are told, how long each stays on the screen, and where chapters begin."""

from __future__ import annotations

import math
from collections import Counter, deque
from collections.abc import Callable, Sequence
from typing import Any

from labkit.view.director.caption import ASIDE, Caption
from labkit.view.director.reader import Arrivals
from labkit.view.director.templates import Words, duration, say

CAPTION = 1.2  # real seconds that a caption stays, at least
LONGEST = 3.7  # and at most
READ = 0.003  # real seconds that a letter adds when something is told for the first time
FLIGHT = 0.8  # real seconds that a message which matters is on the screen, at least
QUIET = 0.7  # real seconds that a quiet stretch takes, at most
MOMENT = 1e-5  # virtual seconds between two beats of the same instant
HELD = 0.1  # virtual seconds that a beat waits, at most, for what it has sent to arrive
NEWS = 4  # faults of one kind that make news of what follows
AT_ONCE = {1: 2, 2: 4, 3: 8}  # by weight: how often the same is told without a break
BREAK = {1: 15.0, 2: 2.0, 3: 3.0}  # real seconds of the first break; each further one is so much longer
LABELS = 12  # messages with a label in one beat, at most
FOLDED = 8  # untold beats that the first fold holds; each further one holds so many more

Told = dict[str, Any]  # a beat as the frontend reads it
Votes = dict[str, tuple[list[str], int]]  # for each node that collects votes, whose it has, and how many it needs


class Heard:
    """What the audience has heard already: the same is not told again and again without a break."""

    def __init__(self) -> None:
        self._times: Counter[str] = Counter()  # how often each kind of beat was told
        self._last: dict[str, float] = {}  # and when in the film it was told last
        self._faults: set[str] = set()  # the kinds that somebody did to the cluster

    def enough(self, key: str, weight: int, film: float) -> bool:
        """Whether to leave this out for now. Breaks get longer each time."""
        spare = self._times[key] - AT_ONCE[weight]
        return spare >= 0 and film - self._last[key] < BREAK[weight] * (spare + 1)

    def tell(self, key: str, film: float, fault: bool) -> bool:
        """Take note that it is told. Returns whether the like was never told before."""
        self._times[key] += 1
        self._last[key] = film
        if fault:
            self._faults.add(key)
            if self._times[key] <= NEWS:  # what comes of it is news, also if the like has been seen before
                for other in self._times.keys() - self._faults:
                    self._times[other] = min(self._times[other], 1)
        return self._times[key] == 1


class Pacing:
    """Takes what narrators say, in order, and makes a film of it: beats that tile the run, as the frontend reads them.

    What is told again and again gets breaks, longer each time, and what happens in a break is folded into one beat.
    """

    def __init__(self, arrivals: Arrivals, names: dict[Any, str], votes: Callable[[], Votes]) -> None:
        self.captions: list[Told] = []  # they tile the run up to `_edge`
        self.stirred = -1.0  # when a public attribute changed last
        self._edge = 0.0
        self._open: Told | None = None  # the beat that begins there, if one does
        self._latest = "", -1.0  # what the open beat is of, and when it happened
        self._new = False  # whether the likes of it were never told before
        self._rest = 0.0  # when what it has sent will have arrived
        self._arrivals, self._names, self._votes = arrivals, names, votes
        self._film = 0.0  # real seconds so far
        self._heard = Heard()
        self._summaries: deque[tuple[float, Words]] = deque(maxlen=50)  # of things that are not told one by one
        self._untold = self._folds = 0  # beats that were left out since the last one, and how often they were folded
        self._landed: list[tuple[float, float]] = []  # the latest flights that matter: when they were sent, and arrived
        self._usual = 0.0  # virtual seconds that such flights take, about
        self._chapter: Words = ()

    def add(self, beat: Caption, time: float, sent: float | None, rest: float) -> None:
        """Tell what happens at a time, or fold it. `sent`: when the message left that brought it about; `rest`: when
        the messages that come of it will have arrived."""
        if sent is not None and (beat.weight > ASIDE or beat.since is not None):
            self._landed = [*self._landed[-7:], (sent, time)]
        if beat.weight == ASIDE:
            self._count(time)
            if beat.words[0]:
                self._summaries.append((time, beat.words))
            if not self._join(beat, time, rest):
                self._leave_out(time)
            return
        key = beat.key or beat.words[0]
        if beat.many and self._open is not None and (key, time) == self._latest:
            self._merge(beat)
            return
        if self._heard.enough(key, beat.weight, self._film):
            self._join(beat, time, rest)
            self._leave_out(time)
            return
        since = self._begin(beat, time, sent)
        gap = self._settle(since)
        self._latest = key, time
        self._new = self._heard.tell(key, self._film, beat.kind == "fault")
        self._open = self._shape(beat, since, time, gap)
        if votes := self._votes():
            self._open["votes"] = {node: {"from": list(who), "need": need} for node, (who, need) in votes.items()}
        self._rest = max(since, time, min(rest, time + HELD))
        if not self.captions and not beat.labels and rest <= time:
            self._rest = math.inf  # an opening stays until something happens

    def _count(self, time: float) -> None:
        """Votes that have come while a beat is on the screen are counted when they arrive."""
        shown = {} if self._open is None else self._open.get("votes", {})
        for node, (who, _) in self._votes().items() if shown else ():
            if node in shown:
                known = [*shown[node]["from"], *(one for one, _ in shown[node].get("later", ()))]
                if new := [[one, time] for one in who if one not in known]:
                    shown[node].setdefault("later", []).extend(new)

    def _begin(self, beat: Caption, time: float, sent: float | None) -> float:
        """When a beat begins. The one before stays as long as something that matters is under way."""
        since = max(time if beat.since is None else beat.since, self._earliest())
        if sent is not None:
            self._usual += (time - sent - self._usual) / 8 if self._usual else time - sent
            if since - self._rest <= 2 * self._usual:  # something that matters was under way, or nearly so
                self._rest = since
            elif self._open is not None:  # show it fly
                since = max(min(sent, since), self._earliest())
        return since

    def _leave_out(self, time: float) -> None:
        """Fold what is not told; a long fold is ended here and there, so that one sees it go on."""
        self._untold += 1
        if self._untold >= FOLDED * (self._folds + 1):
            self._folds += 1
            self._settle(max(time, self._earliest()) + MOMENT)

    def _join(self, beat: Caption, time: float, rest: float) -> bool:
        """An untold beat lends its messages to the one that is on the screen, if it is close to it."""
        if self._open is None or time > self._rest + 2 * self._usual:
            return False
        self._rest = max(self._rest, min(rest, self._open["from"] + 2 * HELD))
        if beat.labels and len(self._open.get("messages", ())) < LABELS:
            self._open.setdefault("messages", []).extend([id, label] for id, label in beat.labels.items())
        return True

    def _merge(self, beat: Caption) -> None:
        """Another node does the same at the same instant."""
        told = self._open
        assert told is not None
        nodes = told["words"][1] if isinstance(told["words"][1], list) else [told["words"][1]]
        told["words"] = [beat.many, [*nodes, beat.words[1]], *beat.words[2:]]
        told["nodes"] = list(dict.fromkeys([*told.get("nodes", ()), *beat.nodes]))
        told["messages"] = [*told.get("messages", ()), *([id, label] for id, label in beat.labels.items())][:LABELS]
        if told.get("why") != list(beat.why):
            told.pop("why", None)
        if "chapter" in told:
            told["chapter"] = _heading(told["words"])

    def tail(self, now: float) -> list[Told]:
        """The beats that are not settled yet, as they are if nothing more happens."""
        return self._tiles(max(now, self._earliest())) if now > self._edge or self._open else []

    def _earliest(self) -> float:
        """When the next beat may begin: the last one must have happened."""
        if self._open is None:
            return self._edge
        return float(max(self._edge, self._open.get("at", 0.0))) + MOMENT

    def _settle(self, end: float) -> bool:
        """Nothing that is still to come will change the beats up to here. Returns whether the last one is a gap."""
        tiles = self._tiles(end)
        self.captions += tiles
        self._film += sum(tile["seconds"] for tile in tiles)
        self._edge, self._open, self._untold = end, None, 0
        self._arrivals.forget(end)
        return bool(tiles) and tiles[-1]["kind"] in ("quiet", "same")

    def _tiles(self, end: float) -> list[Told]:
        """The beats from the edge to a time: the one that is open, and what was between it and there."""
        tiles, start = [], self._edge
        if self._open is not None:
            rest = min(max(self._rest, self._earliest()), end)
            if end - rest <= max((rest - start) / 2, 3 * self._usual):
                rest = end
            tiles.append(self._open | {"to": rest, "seconds": self._seconds(self._open, start, rest)})
            start = rest
        if start < end:
            tiles.append(self._gap(start, end))
        return tiles

    def _seconds(self, beat: Told, start: float, end: float) -> float:
        """How long a beat stays on the screen: long enough to be read, and to see the messages that matter fly."""
        seconds = CAPTION
        if self._new:
            seconds += READ * len(say(beat["words"]) + say(beat.get("why", ())))
        for sent, arrived in self._landed:
            part = (min(arrived, end) - max(sent, start)) / (end - start)
            if part > 0 and arrived <= end + MOMENT:
                seen = sum(
                    tile["seconds"]
                    * max(0.0, min(arrived, tile["to"]) - max(sent, tile["from"]))
                    / (tile["to"] - tile["from"])
                    for tile in self.captions[-4:]
                )
                seconds = max(seconds, (FLIGHT - seen) / part)
        return round(min(seconds, LONGEST), 2)

    def _gap(self, start: float, end: float) -> Told:
        """What is between two beats: silence, messages that bring nothing new, or what was left out."""
        arrived = self._arrivals.between(start, end)
        counts: Counter[str] = Counter()
        for sort, count in arrived.items():
            counts[self._names.get(sort, "message")] += count
        del counts[""]
        common = [f"{name} ×{count}" for name, count in counts.most_common(2)]
        stirred, span = self.stirred > start, duration(end - start)
        seconds = min(QUIET, 0.2 + end - start)
        if self._untold:
            seconds = min(QUIET + 0.1 * self._untold, 2 * CAPTION)
        time, summary = next((one for one in reversed(self._summaries) if one[0] < end), (start, ()))
        if time > start:
            told = {"from": start, "to": end, "at": time, "weight": 1, "kind": "same", "words": list(summary)}
            return told | {"seconds": round(max(seconds, CAPTION), 2)}
        if common:
            words = ["Meanwhile: {}." if stirred else "Nothing new: {}.", common]
        elif stirred:
            words = ["{} pass.", span]
        else:
            words = ["Nothing new for {}." if arrived else "{} of silence.", span]
        kind = "same" if stirred or common else "quiet"
        return {"from": start, "to": end, "weight": 1, "kind": kind, "seconds": round(seconds, 2), "words": words}

    def _shape(self, beat: Caption, since: float, time: float, gap: bool) -> Told:
        """A beat as the frontend reads it. It begins a chapter if it says so, or after a gap."""
        told: Told = {"from": since, "kind": beat.kind, "weight": beat.weight, "words": list(beat.words)}
        if time > since:
            told["at"] = time
        if beat.why:
            told["why"] = list(beat.why)
        if beat.nodes:
            told["nodes"] = list(beat.nodes)
        if beat.labels:
            told["messages"] = [[id, label] for id, label in beat.labels.items()]
        chapter = beat.chapter or (beat.words if gap or not self.captions else ())
        if chapter and chapter != self._chapter:
            if gap:
                self.captions[-1]["chapter"] = _heading(self.captions[-1]["words"])
            told["chapter"] = _heading(beat.title or chapter)
            self._chapter = chapter
        elif beat.title:
            told["title"] = list(beat.title)
        return told


def _heading(words: Sequence[Any]) -> list[Any]:
    """A sentence as the name of a chapter: without its full stop."""
    return [words[0].removesuffix("."), *words[1:]]
