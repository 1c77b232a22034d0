"""The first program in a sandbox: `python boot.py SETTINGS STATEMENT` confines itself, then
executes the statement.

SETTINGS is a JSON object from `labkit.grade.sandbox.launch`.
"""

import importlib.util
import json
import os
import sys
from typing import Any


def import_labkit() -> None:
    """Import labkit by its file, because the folder around it may hold the course and must stay off
    `sys.path`.
    """
    folder = os.path.dirname(os.path.dirname(__file__))
    spec = importlib.util.spec_from_file_location("labkit", os.path.join(folder, "__init__.py"))
    assert spec is not None and spec.loader is not None
    sys.modules["labkit"] = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(sys.modules["labkit"])


def enter(settings: dict[str, Any]) -> None:
    """Give up root and, if the settings list `files`, access to all other files."""
    from labkit.grade import broker, confine

    files = settings["files"]
    broker.client = broker.Client() if files else None
    confine.drop_root(keep_reading=settings["keep_reading"])
    confine.no_new_privileges()
    confine.die_with_parent()  # after the change of user, which clears it
    confine.hide_memory()
    if settings["landlock"]:
        confine.landlock(**files)
    if broker.client is not None:
        broker.client.start(broker.Broker(**files))


def main() -> None:
    """Run the command line."""
    settings = json.loads(sys.argv[1])
    sys.path += settings["site"]
    import_labkit()
    enter(settings)
    exec(sys.argv[2], {})


if __name__ == "__main__":
    main()
