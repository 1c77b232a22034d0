"""docs/course.md agrees with `course.toml`."""

import re
import tomllib

from tests.harness.suites import COURSE
from tools.unit_table import PAGE, with_current_table

TEXT = PAGE.read_text("utf-8")


def test_the_table_of_units_is_current() -> None:
    assert with_current_table(TEXT) == TEXT, "Run: make unit-table"


def test_every_unit_has_readings_in_order() -> None:
    readings = TEXT.partition("## Readings and lectures")[2]
    names = re.findall(r"^\| `([a-z-]+)` \|", readings, re.MULTILINE)
    assert names == [unit.name for unit in COURSE.units]


def test_each_plan_has_its_weeks_units_labs_and_weekly_hours() -> None:
    course = tomllib.loads(COURSE.file.read_text("utf-8"))
    expected = {}
    for plan in course["plans"]:
        weeks = plan["weeks"]
        counts = []
        hours = []
        for kind in ("units", "labs"):
            names = {name for week in weeks for name in week.get(kind, [])}
            counts.append(len(names))
            hours += [entry["hours"] for entry in course[kind] if entry["name"] in names]
        low, high = (sum(ends) / len(weeks) for ends in zip(*hours, strict=True))
        expected[plan["name"]] = (
            f"{len(weeks)} | {counts[0]} | {counts[1]} | {low:.1f} to {high:.1f}"
        )

    table = TEXT.partition("## Plans and hours")[2].partition("\n## ")[0]
    assert dict(re.findall(r"^\| `(.+)` \| [^|]+ \| (.+) \|$", table, re.MULTILINE)) == expected
