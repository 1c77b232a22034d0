"""Pasted images are released, and no marked answer reaches students without a word."""

import json
from pathlib import Path

import nbformat
import pytest
from nbformat.v4 import new_code_cell as code
from nbformat.v4 import new_markdown_cell as text
from nbformat.v4 import new_notebook, new_raw_cell

from labkit.catalog import Course, CourseError, cells, use_course
from labkit.course.files import sealed
from labkit.course.publish import handout
from labkit.course.publish.links import dead_links
from labkit.course.publish.markers import refuse_ignored_markers, secret_marker
from labkit.course.updates.merging import merge_notebook
from labkit.site.pages import Page
from tests.course.publish.test_diagrams import unit_with
from tests.harness.suites import COURSE

LAB = COURSE.labs[0]
UNIT = COURSE.units[0]
NBGRADER_SOLUTION = {"nbgrader": {"solution": True}}
SECRETS = [
    text("<!-- Answer 2 -->\n42"),
    code("### BEGIN HIDDEN TESTS\nassert x == 42\n### END HIDDEN TESTS"),
    code("x = 42  # SOLUTION"),
    code("x = 42 #solution"),
    code("f(42)  # SOLUTION NO PROMPT"),
    code("x = [  # BEGIN SOLUTION\n42]  # END SOLUTION"),
    code("# BEGIN_SOLUTION\nx = 42"),
    code("# HIDDEN\nx == 42"),
    code("## Hidden Test ##\nx == 42"),
    code("## Ignore ##\nx = 42"),
    code("x = 42  # IGNORE"),
    code("# BEGIN IGNORE\nx = 42\n# END IGNORE"),
    code("seed(42)  # SEED"),
    code("# <!-- answer -->\nx = 42"),
    code("x = 42", metadata={"tags": ["otter_assign_solution_cell"]}),
    code("x = 42", metadata=NBGRADER_SOLUTION | {"labkit": {"role": "given"}}),
    text("42", metadata=NBGRADER_SOLUTION),
    text("42", metadata={"labkit": {"role": "solution"}}),
    text("=== BEGIN MARK SCHEME ===\n42\n=== END MARK SCHEME ==="),
    text("<!-- BEGIN SOLUTION -->\n42"),
    text("**SOLUTION:** 42"),
    text("Why?\n<!-- answer -->\n42"),
    text("<!-- answer --> 42"),
    new_raw_cell("# BEGIN SOLUTION"),
    new_raw_cell("<!-- answer -->\n42"),
]
WITHOUT_EFFECT = [
    code("### HASHED AUTOTEST x"),
    code('""" # BEGIN PROMPT\nx = ...\n""" # END PROMPT'),
    code('""" # BEGIN TEST CONFIG\nhidden: true\n""" # END TEST CONFIG'),
    code("# BUG: x = 41\nx = 42"),
    code("assert x == 42", metadata={"nbgrader": {"grade": True, "points": 2}}),
    text("<!--\nBEGIN QUESTION\nname: q1\n-->"),
    text("<!--Hint-->\n42"),
    new_raw_cell("# BEGIN TESTS"),
    new_raw_cell("# ASSIGNMENT CONFIG"),
]
ONLY_IN_UNITS = [
    text("**Solution:** 42"),
    text("<!-- answer -->\n42"),
    text("<!-- hint -->\n42"),
    code('predict("How many?", answer=42)'),
]
ONLY_IN_LABS = [
    code("x = 42", metadata=NBGRADER_SOLUTION),
    code("class A: ...", metadata={"labkit": {"continues": "rpc"}}),
]
HARMLESS = [
    code("# ignore\npass"),
    text("## Solution\n\nRetry. Otter writes `# SOLUTION`.\n\n## Hidden state"),
    code("# Ignore duplicates.\nx = 1  # type: ignore\n# Solutions differ."),
    code(f"{cells.BEGIN}\n# BUG: x = 41\nx = 42\n{cells.END}", metadata=NBGRADER_SOLUTION),
]


@pytest.mark.parametrize(
    ("owner", "honoured", "misplaced"),
    [(LAB, ONLY_IN_LABS, ONLY_IN_UNITS), (UNIT, ONLY_IN_UNITS, ONLY_IN_LABS)],
)
def test_a_marker_is_refused_unless_it_has_an_effect(owner, honoured, misplaced) -> None:
    refuse_ignored_markers(owner, new_notebook(cells=[*HARMLESS, *honoured]))
    for cell in (*SECRETS, *WITHOUT_EFFECT, *misplaced):
        with pytest.raises(CourseError, match=cell.id):
            refuse_ignored_markers(owner, new_notebook(cells=[cell]))
    with pytest.raises(CourseError, match="tests under `otter`"):
        refuse_ignored_markers(owner, new_notebook(metadata={"otter": {"tests": {"q1": {}}}}))


def test_an_answer_is_noticed_in_a_file_that_is_only_copied() -> None:
    for cell in SECRETS:
        assert secret_marker(json.dumps({"cells": [cell]}).encode()), cell
    assert secret_marker(b"x = 42  # SOLUTION\r\n")
    assert secret_marker(b"```\n# BEGIN SOLUTION\nx = 42\n```")
    for encoding in ("utf-8", "utf-8-sig", "utf-16"):
        assert secret_marker("**Solution:** 42".encode(encoding))
    assert secret_marker(b"<p><strong>Solution:</strong> 42</p>")
    assert secret_marker(b"// BEGIN SOLUTION")
    assert not secret_marker(b'{"cells": [1, 2]}')
    assert not secret_marker(b"## Ignore\n\n## Solution")
    assert not secret_marker(b"Write `# BEGIN SOLUTION` first.")
    assert not secret_marker(COURSE.lab("mutual-exclusion").notebook.read_bytes())


def images(**data: str) -> dict:
    return {name: {"image/png": content} for name, content in data.items()}


def test_a_lab_is_handed_out_with_its_pasted_image(course: Course) -> None:
    solved = cells.read(course.lab("first").solved)
    solved.cells.append(text("![x](attachment:a%20b)", attachments=images(**{"a b": "SHOWN"})))
    solved.cells.append(text("![x](attachment:lost)"))
    nbformat.write(solved, course.lab("first").solved)
    files = handout.build(course)
    assert b"SHOWN" in files["exercises/first/first.ipynb"]
    (problem,) = dead_links(files)
    assert "attachment:lost, but that image is not stored" in problem


def test_the_image_of_an_answer_is_shown_only_with_that_answer(tmp_path: Path) -> None:
    both_images = images(fig="SECRET", fig2="SHOWN")  # as after splitting a cell
    unit = unit_with(
        tmp_path,
        text('<img src="attachment:fig2">', attachments=both_images),
        code('predict("How many?", answer=2)'),
        text("<!-- answer -->\n![x](attachment:fig)", attachments=both_images),
    )
    files = handout.build(use_course(tmp_path))
    assert not list(dead_links(files))
    assert b"SHOWN" in files[f"notebooks/{unit.notebook.name}"]
    (sealed_file,) = [content for content in files.values() if b"SECRET" in content]
    explanation = json.loads(sealed_file)["answers"]["How many?"]
    assert 'src="data:image/png;base64,SECRET"' in sealed.rendered(explanation)


def test_an_update_replaces_an_image_in_a_cell_that_the_student_has_edited() -> None:
    def version(source: str, **data: str) -> dict:
        return new_notebook(cells=[text(source, id="figure", attachments=images(**data))])

    students = version("Look.\n\nMy note.", fig="OLD", mine="MINE")
    merged = merge_notebook(version("Look.", fig="OLD"), students, version("Look.", fig="NEW"))
    assert merged.notebook["cells"][0]["attachments"] == images(fig="NEW", mine="MINE")


def test_the_site_shows_a_pasted_vector_image(tmp_path: Path) -> None:
    cell = text("![x](attachment:a.svg)", attachments={"a.svg": {"image/svg+xml": "<svg/>"}})
    page = Page(LAB, new_notebook(cells=[cell]), tmp_path)
    assert '<img alt="x" src="data:image/svg+xml;base64,PHN2Zy8+">' in page.markdown
