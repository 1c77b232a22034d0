"""Reads a Python file as a notebook of one cell, so that both take the same path to a mark."""

from __future__ import annotations

import json
import re
from typing import Any

SUFFIX = ".py"
_HEADER = "# labkit lab: "


def header(lab: str) -> str:
    """Return the line by which a file says which lab it answers."""
    return f"{_HEADER}{lab}"


def as_notebook(data: bytes, label: str) -> dict[str, Any]:
    """Return a notebook with a file's code, which messages call `label`.

    Like a notebook, the file is decoded leniently, so that a letter in a comment costs no mark.
    """
    source = data.decode(json.detect_encoding(data), errors="replace")
    header_line = re.search(rf"^{_HEADER}([a-z0-9-]+)", source, re.MULTILINE)
    lab = header_line[1] if header_line else ""
    return {
        "cells": [{"cell_type": "code", "metadata": {}, "source": source}],
        "metadata": {"labkit": {"exercise": lab, "file": label}},
    }


def file_label(notebook: dict[str, Any]) -> str:
    """Return the label of the file that a notebook was made from, or "" for a real notebook."""
    match notebook:
        case {"metadata": {"labkit": {"file": str(label)}}}:
            return label
    return ""
