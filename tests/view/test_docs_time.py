"""The example programs in the guide on time run."""

import re
from pathlib import Path

PAGE = (Path(__file__).parents[2] / "docs" / "time.md").read_text(encoding="utf-8")


def test_the_example_programs_run(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for program in re.findall(r"```python\n(.*?)```", PAGE, flags=re.DOTALL):
        exec(program, {})
    assert (tmp_path / "fork.html").stat().st_size > 10_000
