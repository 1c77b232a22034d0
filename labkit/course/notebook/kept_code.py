"""Keeps each program that sets a record in a file of its own, and offers it after a loss of points.

labkit never changes or deletes such a file. What the program has earned is stored with the
learner's progress instead, because that can fall when the same code is judged again.

A check may leave parts out, so two programs are compared only on parts that were judged.
"""

from __future__ import annotations

import hashlib
import os
import re
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from functools import reduce
from pathlib import Path

from msgspec.structs import replace

from labkit.authoring.exercise import Exercise
from labkit.authoring.labs import load
from labkit.authoring.parts import Adversary
from labkit.authoring.result import EarlierCode, ExerciseResult
from labkit.catalog import CourseError, Lab
from labkit.catalog.course import MY_CODE
from labkit.course.files.versions import checks_version
from labkit.course.files.work import short_path, write_atomically
from labkit.course.notebook import progress, scores
from labkit.course.program import source_file
from labkit.course.program.assembly import Program, saved_program
from labkit.course.program.modules import as_script, cells_of_script
from labkit.course.program.starter import STARTER_FILE
from labkit.engine.trace.descriptions import count_of, join_names

# A note on lost points names this many parts. An exception in the code often costs all of them.
MAX_NAMED_PARTS = 3
KEPT_FILE = re.compile(r"kept-(\d{1,9})-[0-9a-f]{6}[^/]*$")  # with its number

Shares = Mapping[str, float]  # the fraction of its points that each judged part has earned

_INTRODUCTION = """\
# A copy of your code, which you can hand in as it is. labkit never changes or deletes this file.
# Do not paste it all into one cell: each section below replaces one cell of your notebook."""


class KeptCode(progress.Record, frozen=True):
    """Describes a kept program. `name` is the lab's name, and `key` the program's digest.

    Attributes:
        file_name: The name of the program's file.
        shares: The lowest share that the program has earned in each judged part.
        version: The oldest versions of labkit and of the lab that gave it any of these points.
        is_deep: Whether `submit` has judged it, with as many runs as the grader.
        worth: The points that each part is worth. With them, the start page need not load the lab.
        labels: What the learner calls each part, such as "stage 2".
        checksum: The checksum of the file as it was written. A record of 1.0.0rc1 has none.
    """

    file_name: str
    shares: dict[str, float]
    version: str
    is_deep: bool
    worth: dict[str, float]
    labels: dict[str, str]
    checksum: str = ""

    @property
    def points(self) -> float:
        return _points(self.worth, self.shares)

    def points_in(self, parts: Iterable[str]) -> float:
        return _points(self.worth, {name: self.shares.get(name, 0) for name in parts})


def keep(lab: Lab, program: Program, *, is_deep: bool) -> str:
    """Keep a program if its recorded scores set a record. If it is kept already, update its record.

    Returns:
        A note if the same code has earned more before, and otherwise "".
    """
    exercise = load(lab.name)
    own_scores = [score for score in scores.recorded(lab.name) if score.code == program.digest]
    new = KeptCode(
        file_name=f"kept-{_next_number(lab)}-{program.digest[:6]}.py",
        shares={score.key: score.share for score in own_scores},
        version=checks_version(lab.name),
        is_deep=is_deep,
        worth={part.name: part.points for part in exercise.parts},
        labels=_labels(exercise),
        name=lab.name,
        key=program.digest,
    )
    _rekey(lab, new)
    kept_programs = _kept_programs(lab)
    if old := next((kept for kept in kept_programs if kept.key == new.key), None):
        progress.save(_updated(old, new))
        losses = _describe_losses(old, new.shares)
        reason = "further runs" if old.version == new.version else "newer checks"
        return f"The same code earned more in {losses} before these {reason}." if losses else ""

    if _sets_record(new, kept_programs):
        file = folder(lab) / new.file_name
        with suppress(OSError):  # Without its record, nothing claims that the code is kept.
            write_atomically(file, _copy_of(program, lab))
            progress.save(replace(new, checksum=_checksum(file)))
    return ""


def _rekey(lab: Lab, new: KeptCode) -> None:
    """Give a program's key to the record of its file, if another version has computed another."""
    kept_programs = _kept_programs(lab)
    if any(kept.key == new.key for kept in kept_programs):
        return
    for kept in kept_programs:
        if kept.version != new.version:
            with suppress(OSError, CourseError):
                data = (folder(lab) / kept.file_name).read_bytes()
                saved = source_file.as_notebook(data, kept.file_name)
                if saved_program(lab, load(lab.name).nodes, saved).digest == new.key:
                    progress.save(replace(kept, key=new.key))
                    progress.delete(KeptCode, lab.name, kept.key)
                    return


def _next_number(lab: Lab) -> int:
    """Return a number above those of all kept files, of which the learner may have deleted some."""
    matches = [KEPT_FILE.match(file.name) for file in folder(lab).glob("kept-*")]
    return max((int(match[1]) for match in matches if match), default=0) + 1


def _copy_of(program: Program, lab: Lab) -> bytes:
    if program.is_file:
        return source_file.as_bytes(program.file_text, lab.name)
    header = f"{source_file.header(lab.name)}\n{_INTRODUCTION}"
    return as_script(header, program.whole_cells).encode()


def setback(lab: Lab, *, is_file: bool = False) -> str:
    """Say where earlier code has earned more than the code that was judged last, or return ""."""
    better = _better_code(lab)
    if better is None:
        return _describe_changed_file(lab)
    last_scores = scores.of_last_program(lab.name)
    losses = _describe_losses(better, {score.key: score.share for score in last_scores})
    caveat = ""
    if any(score.is_rare or score.version != better.version for score in last_scores):
        caveat = " It faced other runs, so it may have the same bug."
    advice = "To get it back, open “Earlier code” in the lab's check."
    if is_file:
        advice = f"It is in `{short_path(folder(lab) / better.file_name, lab.root)}`."
    return (
        f"Your earlier code, with {count_of(better.points, 'point')}, earned more in "
        f"{losses}.{caveat} {advice}"
    )


def _describe_changed_file(lab: Lab) -> str:
    """Name a file that held better code than the last program until it changed, or return ""."""
    better = _better_code(lab, is_intact=False)
    if better is None:
        return ""
    return (
        f"Your earlier code, with {count_of(better.points, 'point')}, was kept in "
        f"`{short_path(folder(lab) / better.file_name, lab.root)}`. That file has been edited or "
        "damaged since, so it may earn less."
    )


def better_file(lab: Lab) -> Path | None:
    """Return the file of the kept program that has earned more than the last one, if any has."""
    better = _better_code(lab)
    return None if better is None else folder(lab) / better.file_name


def best_file(lab: Lab) -> Path | None:
    """Return the file of the best kept program, if there is one."""
    best = _best(_kept_programs(lab))
    return None if best is None else folder(lab) / best.file_name


def note_result(lab: Lab, file: Path, result: ExerciseResult, *, is_deep: bool) -> None:
    """Update the record of a kept file that has been judged again."""
    shares = {part.name: scores.share_of(part) for part in scores.scored_parts(result)}
    for old in _kept_programs(lab):
        if old.file_name == file.name:
            new = replace(old, shares=shares, version=checks_version(lab.name), is_deep=is_deep)
            progress.save(_updated(old, new))


def earlier_code(lab: Lab) -> tuple[EarlierCode, ...]:
    """Return what a learner may want to get back: their best kept program, and the starter."""
    if not progress.is_kept():
        return ()
    files = {}
    if best := _better_code(lab) or _best(_kept_programs(lab)):
        file = folder(lab) / best.file_name
        files[
            f"Your code with {count_of(best.points, 'point')}, from `{short_path(file, lab.root)}`"
        ] = file
    files["The starter"] = lab.folder / STARTER_FILE

    versions = []
    for title, file in files.items():
        with suppress(OSError):
            script = file.read_text("utf-8", errors="replace")
            sections = cells_of_script(script) or [("The whole source file", script)]
            versions.append(EarlierCode(title, sections))
    return tuple(versions)


def parts_with_points(lab: str) -> set[str]:
    """Return the names of the parts in which the last program, or a kept one, has earned points."""
    records = [kept.shares for kept in progress.load_all(KeptCode) if kept.name == lab]
    records.append(scores.recorded_shares(lab))
    return {name for shares in records for name, share in shares.items() if share}


def _updated(old: KeptCode, new: KeptCode) -> KeptCode:
    """Combine the records of two checks of the same program."""
    if old.version != new.version:
        has_old_points = any(old.shares.get(name) for name in new.worth if name not in new.shares)
        version = old.version if has_old_points else new.version
        shares = old.shares | new.shares
        return replace(
            new, file_name=old.file_name, checksum=old.checksum, shares=shares, version=version
        )
    # A failure that only `submit` has found still counts when a later check misses it.
    lowest = {name: min(share, old.shares.get(name, 1)) for name, share in new.shares.items()}
    return replace(old, shares=old.shares | lowest, is_deep=old.is_deep or new.is_deep)


def _sets_record(new: KeptCode, kept_programs: Iterable[KeptCode]) -> bool:
    """Return whether a program earns more in its judged parts than any kept one has earned there.

    Points from older checks or from fewer runs may be too high, so they are no obstacle.
    """
    rivals = [kept for kept in kept_programs if kept.version == new.version]
    if new.is_deep:
        rivals = [kept for kept in rivals if kept.is_deep]
    return new.points > max((kept.points_in(new.shares) for kept in rivals), default=0)


def _better_code(lab: Lab, *, is_intact: bool = True) -> KeptCode | None:
    """Return the best kept program that beats the last one, in total and in their common parts."""
    last_scores = scores.of_last_program(lab.name)
    shares = {score.key: score.share for score in last_scores}

    def is_better(kept: KeptCode) -> bool:
        common = {name: share for name, share in shares.items() if name in kept.shares}
        has_more_in_common = kept.points_in(common) > _points(kept.worth, common)
        return has_more_in_common and kept.points > _points(kept.worth, shares)

    last_code = {score.code for score in last_scores}
    others = [
        kept for kept in _kept_programs(lab, is_intact=is_intact) if kept.key not in last_code
    ]
    return _best(list(filter(is_better, others)))


def _best(programs: Sequence[KeptCode]) -> KeptCode | None:
    return reduce(_better_of, sorted(programs, key=lambda kept: kept.time)) if programs else None


def _better_of(older: KeptCode, newer: KeptCode) -> KeptCode:
    """Compare two programs in their common parts, and then in total. In a tie, the newer wins."""
    common = older.shares.keys() & newer.shares.keys()
    return max(newer, older, key=lambda kept: (kept.points_in(common), kept.points, kept.is_deep))


def _describe_losses(kept: KeptCode, shares: Shares) -> str:
    """Name the parts that earn less than they did with a kept program, or return ""."""
    losses = [name for name in kept.labels if shares.get(name, 1) < kept.shares.get(name, 0)]
    labels = list(dict.fromkeys(kept.labels[name] for name in losses))
    return join_names(labels) if len(labels) <= MAX_NAMED_PARTS else f"{len(losses)} parts"


def folder(lab: Lab) -> Path:
    """Return the folder of the kept code. Learners who share a course's folder each have one."""
    return Path(os.environ.get(progress.FOLDER_VARIABLE) or lab.root) / MY_CODE / lab.name


def working_file(lab: Lab) -> Path:
    """Return the source file that `labkit check` uses if it is given none."""
    return folder(lab).with_name(f"{lab.name}{source_file.SUFFIX}")


def _kept_programs(lab: Lab, *, is_intact: bool = True) -> list[KeptCode]:
    """Return the records of the files that are as they were kept, or else of the changed ones.

    A file that the learner has deleted is among neither.
    """
    records = [kept for kept in progress.load_all(KeptCode) if kept.name == lab.name]
    return [
        kept
        for kept in records
        if (file := folder(lab) / kept.file_name).is_file() and _is_as_kept(file, kept) == is_intact
    ]


def _is_as_kept(file: Path, kept: KeptCode) -> bool:
    try:
        return kept.checksum in ("", _checksum(file))
    except OSError:
        return False


def _checksum(file: Path) -> str:
    """Return a checksum that ignores the ends of lines, which Git may convert."""
    return hashlib.sha256(b"\n".join(file.read_bytes().splitlines())).hexdigest()


def _labels(exercise: Exercise) -> dict[str, str]:
    labels = {part.name: f"`{part.name}`" for part in exercise.parts}
    if isinstance(exercise.parts[-1], Adversary):
        labels[exercise.parts[-1].name] = "the adversary's search"
    for number, names in enumerate(exercise.stages.values(), start=1):
        labels |= dict.fromkeys(names, f"stage {number}")
    return labels


def _points(worth: Mapping[str, float], shares: Shares) -> float:
    return round(sum(worth.get(name, 0) * share for name, share in shares.items()), 2)
