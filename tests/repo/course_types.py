"""`python -m tests.repo.course_types`: type-checks the library together with the course's Python
files.

mypy cannot import a folder such as `exercises/rpc`, so it gets links with the names that labkit
imports them by.
"""

import shutil
import subprocess
import sys
from pathlib import Path

from labkit.catalog import read_course

REPOSITORY = Path(__file__).resolve().parents[2]
LINKS = REPOSITORY / ".mypy_cache" / "course"


def main() -> int:
    shutil.rmtree(LINKS, ignore_errors=True)
    for entry in read_course(REPOSITORY).entries:
        package = LINKS.joinpath(*entry.package.split(".")[1:])
        package.mkdir(parents=True)
        for folder in (package, package.parent):
            (folder / "__init__.py").touch()
        for file in entry.folder.glob("*.py"):
            (package / file.name).symlink_to(file)
    command = [sys.executable, "-m", "mypy", "labkit", str(LINKS / "labs"), str(LINKS / "units")]
    return subprocess.run(command, cwd=REPOSITORY).returncode


if __name__ == "__main__":
    sys.exit(main())
