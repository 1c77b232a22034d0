"""Random edits of a `course.toml`, and a judge of the handouts that `labkit release` then writes.

The judge shares no code with the release's own verification. To try the edits on a copy of the
stock course, which takes minutes, run `python -m tests.course.edited_courses`.
"""

import copy
import json
import random
import re
import sys
import tempfile
import tomllib
from collections import Counter
from pathlib import Path
from typing import Any

import pytest

from labkit.authoring.labs import load
from labkit.catalog import use_course
from tests.harness.courses import labkit, snapshot

Table = dict[str, Any]  # the contents of a course.toml, or one of its units or labs
LINK = re.compile(r"\[([^\[\]]*)\]\((?!\w+:)([^()#\s]+)[^()]*\)")


def read_toml(root: Path) -> Table:
    return tomllib.loads((root / "course.toml").read_text("utf-8"))


def write_toml(root: Path, course: Table) -> None:
    """Write a course without its plans, which would repeat every name that an edit drops."""
    lines = [f"include = {json.dumps(course['include'])}"]
    for kind in ("units", "labs"):
        for entry in course[kind]:
            lines.append(f"[[{kind}]]")
            lines += [f"{key} = {json.dumps(value)}" for key, value in entry.items()]
    (root / "course.toml").write_text("\n".join(lines) + "\n", "utf-8")


def markdown(file: Path) -> str:
    """The text of a notebook, of a unit's sealed hints and answers, or of a page."""
    if file.suffix == ".md":
        return file.read_text("utf-8")
    data = json.loads(file.read_bytes())
    if file.name == "sealed.json":
        hints = [hint for step in data["steps"].values() for hint in step["hints"]]
        return "\n".join([*data["answers"].values(), *hints])
    cells = [cell for cell in data["cells"] if cell["cell_type"] == "markdown"]
    return "\n".join("".join(cell["source"]) for cell in cells)


def try_random_edits(root: Path, out: Path, count: int = 20) -> Counter[str]:
    """Release differently edited versions of a course into one folder, and count the outcomes."""
    original = read_toml(root)
    outcomes: Counter[str] = Counter()
    for seed in range(count):
        rng = random.Random(seed)
        course = copy.deepcopy(original)
        for _ in range(rng.randint(1, 3)):
            _edit(course, rng)
        write_toml(root, course)
        week = rng.randint(2, original["units"][-1]["week"])

        before = snapshot(out)
        result = labkit("release", "--course", root, "--handout", out, "--week", week)
        if misplaced := _misplaced_names(course):
            assert result.exit_code == 2, (seed, misplaced)
            assert any(repr(name) in result.output for name in misplaced), (seed, result.output)
            assert snapshot(out) == before, seed
            outcomes["refused"] += 1
        else:
            assert result.exit_code == 0, (seed, result.output)
            _judge_links(out)
            _judge_units(out, course, week)
            _judge_labs(out, course, week)
            outcomes["written"] += 1
    return outcomes


def _edit(course: Table, rng: random.Random) -> None:
    units = course["units"]
    unit = rng.choice(units)
    lab = rng.choice(course["labs"])
    match rng.choice(["unit", "unit with labs", "lab", "move", "week", "numbers"]):
        case "unit":
            units.remove(unit)
        case "unit with labs":
            units.remove(unit)
            course["labs"] = [lab for lab in course["labs"] if lab["unit"] != unit["name"]]
        case "lab":
            course["labs"].remove(lab)
        case "move":
            units.remove(unit)
            position = rng.randrange(len(units))
            unit["week"] = units[position]["week"]
            units.insert(position + 1, unit)
        case "week":
            rng.choice([unit, lab])["week"] = rng.randint(1, units[-1]["week"])
        case "numbers":
            lab.update(points=rng.randint(1, 40), hours=rng.randint(2, 9))
            lab["released"] = not lab.get("builds_on")


def _misplaced_names(course: Table) -> set[str]:
    """The units and labs that come before something that they must follow."""
    misplaced = set()
    unit_times: dict[str, tuple[int, int]] = {}
    for position, unit in enumerate(course["units"]):
        time = (unit["week"], position)
        is_early = any(earlier > time for earlier in unit_times.values())
        if is_early or set(unit.get("needs", ())) - set(unit_times):
            misplaced.add(unit["name"])
        unit_times[unit["name"]] = time

    never = (sys.maxsize, 0)
    lab_times: dict[str, tuple[int, int]] = {}
    for lab in course["labs"]:
        unit_time = unit_times.get(lab["unit"], never)
        time = (lab.get("week", unit_time[0]), unit_time[1])
        required_times = [lab_times.get(name, never) for name in lab.get("builds_on", ())]
        if unit_time == never or max([unit_time, *required_times]) > time:
            misplaced.add(lab["name"])
        lab_times[lab["name"]] = time
    return misplaced


def _judge_links(out: Path) -> None:
    for file in [*out.rglob("*.ipynb"), *out.rglob("*.md"), *out.rglob("sealed.json")]:
        text = markdown(file)
        assert "{{" not in text, file
        folder = out / "notebooks" if file.name == "sealed.json" else file.parent
        for label, address in LINK.findall(text):
            assert (folder / address).is_file(), (file, address)
            if label.lower().startswith("unit "):
                assert int(label.split()[1]) == int(Path(address).name[:2]), (file, label)


def _judge_units(out: Path, course: Table, week: int) -> None:
    names = [unit["name"] for unit in course["units"]]
    due_units = [unit for unit in course["units"] if unit["week"] <= week]
    files = [f"{number:02}-{unit['name']}.ipynb" for number, unit in enumerate(due_units, 1)]
    assert sorted(file.name for file in out.glob("notebooks/*.ipynb")) == ["00-start.ipynb", *files]

    for position, unit in enumerate(due_units):
        text = markdown(out / "notebooks" / files[position])
        next_files = re.findall(r"^- Unit .*\]\((.*?)\)", text, re.MULTILINE)
        assert next_files == files[position + 1 : position + 2], unit
        for name in unit.get("needs", ()):
            assert re.search(rf"Prerequisite.*unit {names.index(name) + 1} ", text), unit


def _judge_labs(out: Path, course: Table, week: int) -> None:
    unit_weeks = {unit["name"]: unit["week"] for unit in course["units"]}
    labs = [lab for lab in course["labs"] if lab.get("week", unit_weeks[lab["unit"]]) <= week]
    assert {file.stem for file in out.glob("exercises/*/*.ipynb")} == {lab["name"] for lab in labs}

    use_course(out)
    for lab in labs:
        assert load(lab["name"]).max == pytest.approx(lab["points"])
        copies = list(out.rglob(f"{lab['name']}.ipynb"))
        assert len(copies) == (2 if lab.get("released") else 1)
        for text in map(markdown, copies):
            assert _stated_points(text) == pytest.approx(lab["points"]), lab
            assert f"About {lab['hours']:g} hour" in text.replace("one hour", "1 hour"), lab


def _stated_points(text: str) -> float:
    if table := re.search(r"\| points \|.*\n.*((\n\|.*)+)", text):
        return sum(float(row.split("|")[2]) for row in table[1].strip().splitlines())
    return float(re.findall(r"([\d.]+) points", text)[0])


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder:
        assert labkit("course", "new", Path(folder, "course"), "--stock").exit_code == 0
        print(try_random_edits(Path(folder, "course"), Path(folder, "handout")))
