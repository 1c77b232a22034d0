"""Reads CSV files as spreadsheets save them, and writes them so that a spreadsheet opens them
safely.
"""

import codecs
import csv
import io
import re
from collections.abc import Iterable, Sequence

from labkit.errors import LabkitError

NUMBER = re.compile(r"[+-]?\d+([.,]\d+)?")
CONTROL = re.compile(r"[\x00-\x1f\x7f-\x9f\u2028\u2029\u202a-\u202e\u2066-\u2069]+")


def read_sheet(data: bytes, name: str) -> tuple[list[list[str]], str]:
    """The rows of a CSV file, all as long as the first, and its delimiter.

    Raises `LabkitError`, naming the file.
    """
    if data.startswith((b"PK\x03\x04", b"\xd0\xcf\x11\xe0")):
        raise LabkitError(f"{name} is a workbook. Save it as CSV (UTF-8).")
    try:
        text = data.decode(
            "utf-16" if data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)) else "utf-8-sig"
        )
    except UnicodeError:
        text = data.decode("cp1252", errors="replace")  # Excel's plain "CSV"
    text = re.sub(r"\Asep=.\r?\n", "", text)
    delimiter = max(",;\t", key=re.sub(r'"[^"]*"', "", text.partition("\n")[0]).count)
    try:
        rows = list(csv.reader(io.StringIO(text, newline=""), delimiter=delimiter))
    except csv.Error as error:
        raise LabkitError(f"{name} is not a valid CSV file: {error}. Export it again.") from None
    return [row + [""] * (len(rows[0]) - len(row)) for row in rows], delimiter


def write_sheet(rows: Iterable[Sequence[object]], delimiter: str = ",") -> bytes:
    """A CSV file with a byte order mark, which Excel needs for UTF-8, and without formulas or
    control characters.
    """
    text = io.StringIO()
    csv.writer(text, delimiter=delimiter).writerows([_cell(value) for value in row] for row in rows)
    return text.getvalue().encode("utf-8-sig", errors="replace")


def _cell(value: object) -> str:
    text = (
        ""
        if value is None
        else f"{value:g}"
        if isinstance(value, float)
        else CONTROL.sub(" ", str(value))
    )
    is_formula = (
        text.lstrip().startswith(("=", "+", "-", "@"))
        and text != "-"
        and not NUMBER.fullmatch(text)
    )
    # Excel may split at another delimiter than ours
    text = re.sub(r"([,;] *\"?)([=@]|[+-](?![\d ]))", r"\1'\2", text)
    return "'" * is_formula + text


def number(text: str) -> float | None:
    """The number in a cell, with a decimal point or comma; None if there is none."""
    return float(text.replace(",", ".")) if NUMBER.fullmatch(text.strip()) else None
