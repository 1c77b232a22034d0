"""Chooses the best of a student's answers, by the runs that `check` and `submit` make.

Only that answer gets the secret runs. Otherwise, each further file would be another try at them.
"""

import posixpath
from collections.abc import Sequence
from dataclasses import replace

from labkit.grade.grades import GRADED, STATUS_OF, UNUSABLE, Grade
from labkit.grade.results.store import ResultStore
from labkit.grade.submissions.attempts import Answer, Attempt
from labkit.grade.submissions.collect import Collection


def best_first(attempt: Attempt, store: ResultStore) -> Attempt:
    """Sort the answers by what they earn. One whose worth is not known yet comes first."""
    if not attempt.has_choice:
        return attempt
    tied = _ranked(tied_answers(attempt, store), store.further)
    others = [answer for answer in _ranked(attempt.answers, store.standard) if answer not in tied]
    return replace(attempt, answers=[*tied, *others])


def with_best_first(collection: Collection, store: ResultStore) -> Collection:
    """Apply `best_first` to each student's attempt."""
    attempts = {student: best_first(each, store) for student, each in collection.attempts.items()}
    return replace(collection, attempts=attempts)


def tied_answers(attempt: Attempt, store: ResultStore) -> list[Answer]:
    """Return the answers that share the best score in the standard runs, if further runs may help.

    Further runs can only take points away, so they cannot separate answers that have none.
    """
    if not (attempt.has_choice and store.has_further_runs):
        return []
    tied = _best(attempt.answers, store.standard)
    return tied if len(tied) > 1 and _verdict(tied[0], store.standard).score else []


def deciding_store(attempt: Attempt, store: ResultStore) -> ResultStore:
    """Return the store with the result that a mark shows.

    It is that of a comparison while an answer that may be the best has no score there.
    """
    for answers, results in _comparisons(attempt, store):
        if any(_is_open(_verdict(answer, results)) for answer in answers):
            return results
    return store


def is_undecided(attempt: Attempt, store: ResultStore) -> bool:
    """Return whether any of several answers may be the best, although it has no score yet."""
    return deciding_store(attempt, store) is not store


def is_graded(attempt: Attempt, store: ResultStore) -> bool:
    """Return whether an attempt has all the results that can be made for it."""
    for answers, results in _comparisons(attempt, store):
        if not all(results.is_graded(answer.notebook) for answer in answers):
            return False
    if is_undecided(attempt, store):
        return True
    return store.is_graded(best_first(attempt, store).first.notebook)


def describe_choice(attempt: Attempt, store: ResultStore) -> str:
    """Tell the student and the staff which answer counts, in a result of `best_first`."""
    names = _short_paths([answer.submission.file for answer in attempt.answers])
    if is_undecided(attempt, store):
        others = " and ".join(names[1:])
        return f"there is no mark until {names[0]} has a score that can be compared with {others}"
    sentences = [
        f"of {len(names)} different answers, {names[0]} counts",
        f"In the standard runs, {_scores(names, attempt.answers, store.standard)}",
    ]
    best = _best(attempt.answers, store.standard)
    if tied := tied_answers(attempt, store):
        sentences.append(f"In the further runs of `submit`, {_scores(names, tied, store.further)}")
        best = _best(tied, store.further)
    if len(best) > 1:
        sentences.append(f"So {' and '.join(names[: len(best)])} tie, and only the first is graded")
    return ". ".join(sentences)


def _comparisons(attempt: Attempt, store: ResultStore) -> list[tuple[list[Answer], ResultStore]]:
    """Return the answers that each round compares, with the store of its results."""
    if not attempt.has_choice:
        return []
    return [(attempt.answers, store.standard), (tied_answers(attempt, store), store.further)]


def _rank(answer: Answer, results: ResultStore) -> tuple[bool, float, bool]:
    verdict = _verdict(answer, results)
    # If no answer earns a point, a person should look at the one that does not load.
    return _is_open(verdict), verdict.score or 0, verdict.score is None


def _ranked(answers: Sequence[Answer], results: ResultStore) -> list[Answer]:
    return sorted(answers, key=lambda answer: _rank(answer, results), reverse=True)


def _best(answers: Sequence[Answer], results: ResultStore) -> list[Answer]:
    ranks = [_rank(answer, results) for answer in answers]
    return [answer for answer, rank in zip(answers, ranks, strict=True) if rank == max(ranks)]


def _scores(names: Sequence[str], answers: Sequence[Answer], results: ResultStore) -> str:
    scores = []
    for name, answer in zip(names, answers, strict=False):
        verdict = _verdict(answer, results)
        if verdict.score is None:
            scores.append(f"{name} has no score ({verdict.message})")
        else:
            scores.append(f"{name} earns {verdict.score:g} of {verdict.max:g}")
    return ", and ".join(scores)


def _short_paths(paths: Sequence[str]) -> list[str]:
    """Return some paths without the folder that they have in common."""
    folder = posixpath.commonpath(paths)
    return [path.removeprefix(f"{folder}/") for path in paths]


def _verdict(answer: Answer, results: ResultStore) -> Grade:
    return results.verdict_of(answer.notebook)


def _is_open(verdict: Grade) -> bool:
    return STATUS_OF[verdict.status] not in (GRADED, UNUSABLE)
