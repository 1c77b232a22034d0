"""Shortens texts and numbers without making them say something else, as "50…" does for 500."""

import math
import re
from decimal import ROUND_HALF_UP, Context
from string import digits

# A longer word, such as a hash, is no name, and its beginning is better than nothing.
MAX_NAME_LENGTH = 30
SIGNIFICANT_DIGITS = 6
ROUNDING_MARK = "≈"
# From here on, Python writes a float with an exponent.
_MIN_EXPONENTIAL = 1e16

_ESCAPE = r"\\(?:x\w{2}|u\w{4}|U\w{8}|.)"
_REST_OF_WORD = rf"\w{{0,{MAX_NAME_LENGTH - 1}}}(?!\w)"
_NUMBER = r"≈?-?\d+(?:,\d{3}\b)*(?:\.\d+)*(?:e[-+]\d+)?"
_TOKEN = re.compile(rf"{_ESCAPE}|(?:{_NUMBER}|\w){_REST_OF_WORD}|.", re.DOTALL)
# Reading each token of a long text is slow. This skips to the last place where one surely ends:
# after a character that no number or name has, or within a long word and beyond any escape.
_WITHIN_LONG_WORD = rf"[a-zA-Z]{{10}}(?=[a-zA-Z]{{{MAX_NAME_LENGTH + 1}}})"
_WHOLE_TOKENS = re.compile(rf"(?:.*(?:[^\w\\,.+≈-]|{_WITHIN_LONG_WORD}))?", re.DOTALL)


def number_text(number: float, max_digits: int = SIGNIFICANT_DIGITS) -> str:
    """Write a number, with "≈" if it is rounded. `formatNumber` in words.js does the same.

    Args:
        number: An int, which is never rounded, or a float.
        max_digits: The most significant digits. All digits before the point are written anyway.

    Example:
        >>> [number_text(number) for number in (1234.56, 2.0, 1 / 3, 0.1 + 0.2, 7654321.5)]
        ['1234.56', '2', '≈0.333333', '≈0.3', '≈7654322']
    """
    if isinstance(number, int) or not math.isfinite(number):
        return str(number)
    whole_digits = len(str(int(abs(number)))) if abs(number) < _MIN_EXPONENTIAL else 0
    # JavaScript rounds a tie away from zero, and a format of Python's to the even digit.
    context = Context(prec=max(max_digits, whole_digits), rounding=ROUND_HALF_UP)
    rounded = float(context.create_decimal_from_float(number)) or 0.0  # not -0.0
    text = repr(rounded).removesuffix(".0")
    return text if rounded == number else ROUNDING_MARK + text


def shorten(text: str, length: int) -> str:
    """Return a text, or as much of its beginning as fits, and then "…".

    Args:
        text: Any text. It is never cut inside a number, a name or an escape, unless it begins with
            a name that is too long by itself, as the label of a node may.
        length: The most characters that the result may have.

    Example:
        >>> shorten("{'alice': 500, 'bob': 500}", 25)
        "{'alice': 500, 'bob': …"
    """
    if len(text) <= length:
        return text
    skipped = _WHOLE_TOKENS.match(text, endpos=max(0, length - 1))
    assert skipped is not None
    tokens = _TOKEN.finditer(text, pos=skipped.end())
    first_omitted = next(token for token in tokens if token.end() >= length)
    if first_omitted.start() == 0 and text[0].isalpha():
        return text[: length - 1].rstrip(digits) + "…"
    end = first_omitted.start()
    if text[end - 1 : end + 1] in ("[]", "{}", "()"):  # "[…" would say that the list has items.
        end -= 1
    return f"{text[:end]}…"
