"""The width of text. Nothing can measure it here, so pictures use fonts whose widths are known."""

from __future__ import annotations

import re
from functools import lru_cache

from labkit.engine.data.shortening import ROUNDING_MARK, SIGNIFICANT_DIGITS, number_text

# All of these have the same widths.
FONTS = "Helvetica,Arial,Liberation Sans,sans-serif"
_LETTERS_BY_WIDTH = {  # in hundredths of the font size
    23: "ijl'’",
    28: " !,./:;I[]ft|·",
    34: '()-r{}"“”',
    50: "cksvxyzJ",
    56: "abdeghnopqu0123456789?_#$€L–≈",
    60: "+<=>FTZ×",
    67: "ABEKPSVXY&",
    73: "CDHNRUw",
    83: "GOQMm",
}
_WIDTHS = {letter: width for width, letters in _LETTERS_BY_WIDTH.items() for letter in letters}
BOLD_WIDTH_RATIO = 1.09
_FINAL_FRACTION = re.compile(r"(?<![^ ])≈?(-?\d+\.\d+(?:e[-+]\d+)?)$")


@lru_cache(maxsize=4096)
def text_width(words: str, size: int = 12, *, bold: bool = False) -> int:
    """Estimate the width of a line. A letter that is not known counts as a square."""
    width = sum(_WIDTHS.get(letter, 100) for letter in words) * size / 100
    return round(width * BOLD_WIDTH_RATIO if bold else width)


def truncated(words: str, width: float, size: int, *, bold: bool = False) -> str:
    """Shorten a line to a width. A fraction at its end is rounded further, if that is enough."""
    if text_width(words, size, bold=bold) <= width:
        return words
    if fraction := _FINAL_FRACTION.search(words):
        for digits in range(SIGNIFICANT_DIGITS - 1, 0, -1):
            rounded = number_text(float(fraction[1]), digits).lstrip(ROUNDING_MARK)
            line = words[: fraction.start()] + ROUNDING_MARK + rounded
            if text_width(line, size, bold=bold) <= width:
                return line
    words = words[: int(width)]  # no letter is narrower than a pixel
    while words and text_width(f"{words}…", size, bold=bold) > width:
        words = words[:-1]
    return f"{words}…"
