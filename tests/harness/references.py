"""The reference answers to the labs, as source and as modules."""

import sys
from types import ModuleType

from labkit.catalog import Lab, cells
from labkit.engine.data.tracebacks import compile_cell


def reference_source(lab: Lab) -> str:
    """The code of the given cells and the solution cells of the solved notebook."""
    return "\n\n\n".join(cells.read_sources(lab.solved))


def reference_module(lab: Lab) -> ModuleType:
    """The reference answer as a module, which runs once."""
    name = f"reference_{lab.folder.name}"
    if name not in sys.modules:
        sys.modules[name] = ModuleType(name)  # The types of fields are resolved through this.
        exec(compile_cell(name, reference_source(lab)), vars(sys.modules[name]))
    return sys.modules[name]
