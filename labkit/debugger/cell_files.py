"""Lets JupyterLab's debugger recognise the code that `check` has compiled.

`check` compiles the learner's cells again, under labels such as "In [3]" that reports can quote.
The debugger knows a cell only by the name of a file that the kernel has made up for it.
"""

from __future__ import annotations

import gc
import linecache
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from types import CodeType, FunctionType

from labkit.engine.stdlib import debuggers


@contextmanager
def known_to_debugger() -> Iterator[None]:
    """Give every function from a labelled cell the file name of that cell, for a while."""
    files = _files_by_label() if debuggers.is_attached() else {}
    original_codes = {}
    if files:
        for function in gc.get_objects():
            if type(function) is FunctionType and function.__code__.co_filename in files:
                original_codes[function] = function.__code__
    try:
        for function, code in original_codes.items():
            function.__code__ = _in_file(code, files[code.co_filename])
        yield
    finally:
        for function, code in original_codes.items():
            function.__code__ = code


def _files_by_label() -> dict[str, str]:
    """Map the label of each executed cell to the file name that the kernel gave it."""
    ipython = sys.modules.get("IPython")
    shell = ipython and ipython.get_ipython()
    if not shell:
        return {}

    files_by_source = {}
    for filename in list(linecache.cache):
        if shell.compile.format_code_name(filename) is not None:  # It is the file of a cell.
            files_by_source["".join(linecache.getlines(filename)).strip()] = filename
    return {
        f"In [{number}]": files_by_source[source.strip()]
        for number, source in enumerate(shell.history_manager.input_hist_parsed)
        if source.strip() in files_by_source
    }


def _in_file(code: CodeType, filename: str) -> CodeType:
    constants = tuple(
        _in_file(constant, filename) if isinstance(constant, CodeType) else constant
        for constant in code.co_consts
    )
    return code.replace(co_filename=filename, co_consts=constants)
