"""The map of consistency models that a learner's histories draw: what does each allow that another
forbids?
"""

from __future__ import annotations

from typing import Any

from labkit import LabkitError
from labkit.check import MODELS, VIOLATED
from labkit.display import STYLE, Card

from .checks import drawn, opinions

# that can be filled: all others ask for a history that a model allows and one that it implies
# forbids
SQUARES = 34


def show_map(histories: Any) -> Card:
    """For each two models, the length of the shortest history here that the row allows and the
    column forbids.
    """
    shortest: dict[tuple[str, str], int] = {}
    for text in drawn(histories):
        try:
            length, said = opinions(text)
        except LabkitError:
            continue  # `check` says what is wrong with it
        forbidden = [model for model in MODELS if said[model].outcome == VIOLATED]
        for square in (
            (allows, forbids)
            for allows in MODELS
            for forbids in forbidden
            if allows not in forbidden
        ):
            shortest[square] = min(length, shortest.get(square, length))
    head = "".join(f"<th>{model.replace('-', ' ')}</th>" for model in MODELS)
    rows = "".join(
        f"<tr><th>{allows.replace('-', ' ')}</th>"
        + "".join(
            '<td class="self"></td>'
            if allows == forbids
            else f"<td>{shortest.get((allows, forbids), '')}</td>"
            for forbids in MODELS
        )
        + "</tr>"
        for allows in MODELS
    )
    count = f"{len(shortest)} of {SQUARES} squares filled"
    look = (
        ".golf[class][class] :is(th,td){text-align:center;border:1px solid #8886;padding:3px "
        "7px;font-weight:400;font-size:12px;background:none}.golf[class][class] tr "
        "th:first-child{text-align:right}.golf[class][class] "
        "td:not(:empty){background:#009e7333;font-weight:700}.golf[class][class] "
        "td.self{background:#8883}"
    )
    table = (
        f'<table class="golf"><tr><th>allowed by ↓, forbidden by →</th>{head}</tr>{rows}</table>'
    )
    return Card(
        f'<div class="labkit-result"><style>{STYLE}{look}</style><p>{count}.</p>{table}</div>',
        count,
    )
