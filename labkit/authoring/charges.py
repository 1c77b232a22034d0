"""Charges a cost to the one part that is about it, whichever part's run has exceeded it.

The notebook and the grader both judge their parts through `Charges`, so they charge alike.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace

from labkit.authoring.parts import AnyPart, Part, waiving
from labkit.authoring.result import PartResult


def payers_of(parts: Iterable[AnyPart]) -> dict[str, Part]:
    """Return the part that pays for each cost rule, by the rule's title."""
    return {rule.title: part for part in parts if isinstance(part, Part) for rule in part.pays_for}


class Charges:
    """The costs that one program has exceeded outside the parts that pay for them.

    Args:
        parts: The parts that can be charged.

    Attributes:
        by_payer: The result of each part that has been charged, by its name.
    """

    def __init__(self, parts: Sequence[AnyPart]):
        self.by_payer: dict[str, PartResult] = {}
        self._parts = parts
        self._payers = payers_of(parts)
        self._without_points: set[str] = set()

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
        while result := make_runs(waiving(part, self._paid_rules())):
            payer = self._payer_for(result)
            if payer is None or payer.name == part.name or payer.name in self._without_points:
                if result.points == 0 and not result.status:
                    self._without_points.add(part.name)
                return result
            self.by_payer[payer.name] = _charged(payer, result)
            self._without_points.add(payer.name)
        return None

    def settle(self, results: Iterable[PartResult]) -> list[PartResult]:
        """Return the parts' own results with the charges applied, in the order of the parts."""
        settled = {result.name: result for result in results}
        for name, charge in self.by_payer.items():
            own = settled.get(name)
            # An incorrect program has more to learn from its bug than from its cost.
            if own is None or not own.is_incorrect:
                settled[name] = charge
        return [settled[part.name] for part in self._parts if part.name in settled]

    def _paid_rules(self) -> list[str]:
        """Return the titles of the rules whose part has no points left to lose."""
        return [title for title, part in self._payers.items() if part.name in self._without_points]

    def _payer_for(self, result: PartResult) -> Part | None:
        if result.cause is None or result.kind != "cost":
            return None
        title, _ = result.cause
        return self._payers.get(title)


def _charged(payer: Part, failure: PartResult) -> PartResult:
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
