"""Charges a cost to the one part that is about it, whichever part's run has exceeded it.

The notebook and the grader both judge their parts through `Charges`, so they charge alike.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace

from labkit.authoring.parts import AnyPart, Part, waiving
from labkit.authoring.result import PartResult


def payers_of(parts: Iterable[AnyPart]) -> dict[str, list[str]]:
    """Return the names of the parts that pay for each cost rule, in order, by the rule's title."""
    payers: dict[str, list[str]] = {}
    for part in parts:
        if isinstance(part, Part):
            for rule in part.pays_for:
                payers.setdefault(rule.title, []).append(part.name)
    return payers


class Charges:
    """The costs that one program has exceeded outside the parts that pay for them.

    If several parts pay for one title, each has a limit of its own, and only the first of them
    whose limit is exceeded loses its points.

    Args:
        parts: The parts that can be charged.

    Attributes:
        by_payer: The result of each part that has been charged, by its name.
    """

    def __init__(self, parts: Sequence[AnyPart]):
        self.by_payer: dict[str, PartResult] = {}
        self._parts = {part.name: part for part in parts}
        self._payers = payers_of(parts)
        self._without_points: set[str] = set()
        self._paid_by: dict[str, str] = {}  # the name of the part that has paid, by a rule's title

    def judge(
        self, part: AnyPart, make_runs: Callable[[AnyPart], PartResult | None]
    ) -> PartResult | None:
        """Judge a part, and pass on the violations for which other parts pay.

        A violation ends the judging of its run, and may hide a worse one. So after each charge,
        the part starts again without the rules that are paid for.

        Args:
            part: The part.
            make_runs: Judges the copy of the part that it is given. It may return no result.
        """
        while result := make_runs(waiving(part, self._paid_rules(part))):
            title = _exceeded_cost(result)
            payer = self._payer_for(title, part) if title in self._payers else None
            if payer is not None:
                self._paid_by.setdefault(title, payer.name)
            if payer is None or payer.name == part.name or payer.name in self._without_points:
                if result.points == 0 and not result.status:
                    self._without_points.add(part.name)
                return result
            self.by_payer[payer.name] = _charged(payer, result)
            self._without_points.add(payer.name)
        return None

    def earlier_payers(self, part: AnyPart, among: Iterable[AnyPart]) -> list[AnyPart]:
        """Return the parts that must be judged before this one, because they would pay first."""
        names: set[str] = set()
        for payers in self._payers.values():
            if part.name in payers:
                names.update(payers[: payers.index(part.name)])
        return [other for other in among if other.name in names]

    def settle(self, results: Iterable[PartResult]) -> list[PartResult]:
        """Return the parts' own results with the charges applied, in the order of the parts."""
        settled = {result.name: self._with_waivers(result) for result in results}
        for name, charge in self.by_payer.items():
            own = settled.get(name)
            # An incorrect program has more to learn from its bug than from its cost.
            if own is None or not own.is_incorrect:
                settled[name] = charge
        return [settled[name] for name in self._parts if name in settled]

    def _with_waivers(self, result: PartResult) -> PartResult:
        """Say so if a part has earned points without being held to its own limit."""
        for title, payer in self._paid_by.items():
            payers = self._payers[title]
            later_payers = payers[payers.index(payer) + 1 :]
            if result.points and result.name in later_payers:
                note = f"“{title}” does not count here, because `{payer}` has paid for it"
                result = replace(result, message=f"{result.message}. {note}")
        return result

    def _paid_rules(self, part: AnyPart) -> list[str]:
        """Return the titles of the rules for which a run of this part can cost no more points."""
        return [
            title
            for title in self._payers
            if title in self._paid_by or self._payer_for(title, part).name in self._without_points
        ]

    def _payer_for(self, title: str, finder: AnyPart) -> AnyPart:
        payers = self._payers[title]
        return finder if finder.name in payers else self._parts[payers[0]]


def _exceeded_cost(result: PartResult) -> str:
    """Return the title of the cost rule that a result violates, or else ""."""
    if result.cause is None or result.kind != "cost":
        return ""
    title, _ = result.cause
    return title


def _charged(payer: AnyPart, failure: PartResult) -> PartResult:
    return replace(
        failure,
        name=payer.name,
        title=payer.title,
        max=payer.points,
        message=f"{failure.message}. {charge_note(payer.name, failure.name)}",
        charged_by=failure.name,
        # The grader never gets to this run if one of its secret runs fails that part first.
        is_standard=False,
    )


def charge_note(payer: str, charged_by: str) -> str:
    """Say that the part `payer` loses its points for a run of the part `charged_by`."""
    return f"This run belongs to `{charged_by}`, but its cost is charged only to `{payer}`"
