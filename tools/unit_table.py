"""Generates the README's table of units and labs from `course.toml`. `make readme` runs this."""

from pathlib import Path

from labkit.catalog import Lab, Unit, cells, read_course

COURSE = read_course(Path(__file__).parents[1])
BEGIN = '<!-- Generated from course.toml by "make readme". -->'
END = "<!-- End of the generated table. -->"


def with_current_table(readme: str) -> str:
    before, rest = readme.split(BEGIN)
    _, after = rest.split(END)
    header = ["| | unit | question | labs |", "|---|---|---|---|"]
    table = "\n".join([*header, *map(_row, COURSE.units)])
    return f"{before}{BEGIN}\n\n{table}\n\n{END}{after}"


def _row(unit: Unit) -> str:
    title = cells.title(cells.texts(unit.solved, "markdown"), default=unit.name)
    labs = ", ".join(_link(lab.name, lab) for lab in COURSE.labs if lab.unit == unit.name)
    return f"| {unit.number} | {_link(title, unit)} | {unit.question} | {labs} |"


def _link(label: str, entry: Unit | Lab) -> str:
    return f"[{label}]({entry.notebook.relative_to(COURSE.root).as_posix()})"


if __name__ == "__main__":
    file = COURSE.root / "README.md"
    file.write_text(with_current_table(file.read_text("utf-8")), "utf-8")
