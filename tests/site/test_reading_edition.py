"""The reading edition of a tiny course, on its pages and in its PDF."""

import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import nbformat
import pytest
from bs4 import BeautifulSoup
from nbformat.v4 import new_code_cell, new_markdown_cell, new_notebook
from playwright.sync_api import Page, expect
from pypdf import PdfReader

from labkit.catalog import cells, read_course
from labkit.checkers import History, timeline
from labkit.site import api, book, lite, pyodide, reading
from tests.harness.courses import labkit
from tests.harness.site import Host, hosted

pytestmark = pytest.mark.xdist_group("reading-edition")

COURSE = """
title = "Tiny"
licence = "Free to copy."
include = ["docs/glossary.md"]
units = [
  {name = "first", week = 1, released = true},
  {name = "second", week = 1},
  {name = "third", week = 1},
  {name = "later", week = 2, released = true},
]
labs = [{name = "largest", unit = "first", released = true}]
"""
STEPS = """
from labkit.authoring import StepCheck

STEPS = (StepCheck("double", ("double",), lambda find: f"Twice 4 is {find('double')(4)}."),)
"""
CHALLENGES = """
from dataclasses import replace
from labkit import Cluster, Node
from labkit.authoring import Challenge, Goal

def crash(attempt):
    attempt.say("Pull the plug.")
    attempt.crash("n1")

def is_down(cluster):
    return "n1 is down." if any(cluster.trace.select("crash")) else None

GOAL = Goal("Stop n1.", reached=is_down, why_lost=lambda _: "Up.", hint="A nudge.", solution=crash)
GOALS = (GOAL, replace(GOAL, text="Stop time.", reached=lambda _: None, impossible="It flies."))
CHALLENGES = (
    Challenge("stop", lambda: Cluster(Node, size=2), goals=GOALS, controls=("crash",), horizon=1),
)
"""
FILES = {
    "course.toml": COURSE,
    "docs/glossary.md": (
        "# Glossary\n\n| term | Begriff | definition |\n|---|---|---|\n"
        '| <a id="node"></a>**node** | Knoten | One computer. |\n'
    ),
    "notebooks/support/first/steps.py": STEPS,
    "notebooks/support/third/steps.py": STEPS,
    "notebooks/support/first/challenges.py": CHALLENGES,
    "solutions/units/first/answers.md": "# First answers\n\nA released answer.",
    "solutions/units/second/answers.md": "# Second answers\n\nA withheld answer.",
    "solutions/units/third/answers.md": "# Third answers",
    "solutions/units/later/answers.md": "# Later answers\n\nA premature answer.",
}
RUN = """
from labkit import Cluster, Node
from labkit.view import Replay

cluster = Cluster(Node, size=2)
cluster.run(1)
"""
PLOT = """
from IPython.display import SVG

SVG('<svg xmlns="http://www.w3.org/2000/svg" width="10" height="10"/>')
"""
FIRST_UNIT = [
    new_markdown_cell(
        "# First\n\nA [node](../../../docs/glossary.md#node). "
        '<span class="try-only">Click it.</span>'
    ),
    new_code_cell("from labkit.course import challenge, predict, step"),
    new_code_cell('challenge("stop")', metadata={"labkit": {"caption": "One crash is enough."}}),
    new_code_cell(RUN, metadata={"tags": ["try-only"]}),
    new_code_cell('predict("Who?", 1, 2, answer=1, show=Replay(cluster, outcome="Unasked for."))'),
    new_code_cell(
        'predict("Up?", 1, 2, answer=2, show=Replay(cluster, outcome="Both are up."))',
        metadata={"tags": ["print-still"]},
    ),
    new_code_cell(PLOT, metadata={"labkit": {"caption": 'A "blank" plot.'}}),
    new_code_cell("import math\n\ndef root(x):\n    return math.sqrt(x)\n\nprint(root(1522756))"),
    new_code_cell('print("A printed", "table")\n7 * 1111'),
    new_code_cell('print("Please", "wait")', metadata={"tags": ["try-only"]}),
    new_code_cell(
        "folded_listing = 1", metadata={"tags": ["print-code"], "jupyter": {"source_hidden": True}}
    ),
    new_code_cell('predict("How many?", 17, 40, answer=42)'),
    new_markdown_cell("<!-- answer -->\nBecause $6 \\times \\ln n$ says so."),
    new_code_cell("def double(x):\n    # BEGIN SOLUTION\n    return x + x\n    # END SOLUTION"),
    new_markdown_cell("<!-- hint -->\nA nudge."),
    new_code_cell('step("double")'),
    new_markdown_cell(
        "<details><summary>Why? (Open this after the task.)</summary>\n\nUnfolded.\n\n</details>"
    ),
    new_markdown_cell("> **Rules: Doubling**\n>\n> Add it to itself."),
]
# No page has room for two of these figures, or for one of them and the box.
TALL_FIGURE = """
from base64 import b64encode
from IPython.display import HTML

svg = b'<svg xmlns="http://www.w3.org/2000/svg" width="100" height="500"/>'
figure = HTML(f'<img alt="So tall." src="data:image/svg+xml;base64,{b64encode(svg).decode()}">')
"""
SECOND_UNIT = [
    new_markdown_cell("# Second\n\nSee [unit first](../first/first.ipynb). It has:"),
    new_code_cell(TALL_FIGURE, metadata={"jupyter": {"source_hidden": True}}),
    *(new_code_cell("figure") for _ in range(3)),
    new_markdown_cell("\n\n".join(f"Paragraph {number}." for number in range(1, 21))),
    new_markdown_cell("> **Rules: Many**\n>\n" + "> - A rule.\n" * 25),
    new_markdown_cell("## A section\n\nThe end."),
]
# The last figure does not fit below the first, and the task after it would fill the gap.
THIRD_UNIT = [
    new_markdown_cell("# Third"),
    new_code_cell("from labkit.course import predict, step"),
    new_code_cell(TALL_FIGURE, metadata={"jupyter": {"source_hidden": True}}),
    new_code_cell('predict("How tall?", 5, 500, answer=500, show=figure.data)'),
    new_markdown_cell("<!-- answer -->\nIt is tall.\n\nAn aside."),
    new_code_cell("figure"),
    new_markdown_cell("## Your turn\n\n" + "A demand.\n\n" * 20),
    new_code_cell("def double(x):\n    # BEGIN SOLUTION\n    return 2 * x\n    # END SOLUTION"),
    new_code_cell('step("double")'),
    new_markdown_cell("Afterwards."),
]
UNITS = {
    "first": FIRST_UNIT,
    "second": SECOND_UNIT,
    "third": THIRD_UNIT,
    "later": [new_markdown_cell("# A premature unit")],
}
ONLY_FOR_READERS = (
    "Stop time. This is impossible. It flies.",
    "One crash is enough.",
    "Figure 1.1.",
    "Answer: (b) 40; measured: 42.",
    "says so.",
    "return x + x",
    "folded_listing",
    "Both are up.",
    "Unfolded.",
)
SCAFFOLDING = ("Click it.", "Open this after", "import challenge", "YOUR CODE", "in your browser")


def write(folder: Path, files: dict[str, str]) -> None:
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text, "utf-8")


@pytest.fixture(scope="module")
def course(tmp_path_factory: pytest.TempPathFactory, subprocesses: None) -> Path:
    root = tmp_path_factory.mktemp("tiny") / "course"
    labkit("course", "new", root)
    labkit("lab", "new", "largest", "--course", root)
    write(root, FILES)
    for name, unit_cells in UNITS.items():
        solved = root / f"solutions/units/{name}/{name}.ipynb"
        nbformat.write(new_notebook(cells=unit_cells), solved)
    return root


@pytest.fixture(scope="module")
def host(course: Path, chromium_path: str) -> Iterator[Host]:
    """The site of week 1. JupyterLite and labkit's own documentation are left out, to save time."""

    def empty_workbench(_course: Any, _figures: Any, target: Path, *_: Any) -> None:
        write(target, {"lab/index.html": ""})

    folder = course.parent
    write(folder / "stock", {"docs/index.md": "# Guides", "docs/install.md": "# Install"})
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(pyodide, "assemble", lambda *_: None)
        patch.setattr(lite, "build", empty_workbench)
        patch.setattr(book, "stock_folder", lambda: folder / "stock")
        patch.setattr(api, "pages", lambda: {api.INDEX: "API\n===\n"})
        options = ["--course", course, "--cache", folder / "cache", "--week=1", "--pdf"]
        result = labkit("site", folder / "site", *options)
    assert result.exit_code == 0, result.output
    with hosted(folder / "site") as host:
        yield host


@pytest.fixture(scope="module")
def sheets(host: Host) -> list[str]:
    """The text of each page of the PDF."""
    pages = PdfReader(host.folder / "course.pdf").pages
    return [" ".join(page.extract_text().split()) for page in pages]


@pytest.mark.usefixtures("slow")
def test_a_heading_that_repeats_the_caption_is_left_out(tmp_path: Path) -> None:
    image = '<img alt="Why?" src="data:image/png;base64,">'
    outputs = reading.Outputs(1, tmp_path, "media")
    html = outputs.rewrite(new_code_cell(), f"<p>Why?</p>{image}<p>Because.</p>{image}")
    assert re.findall("<p>(.*?)</p>", html) == ["Because."]


@pytest.mark.usefixtures("slow")
def test_the_notes_on_a_timeline_are_part_of_its_figure(tmp_path: Path) -> None:
    output = timeline(History("Ann: W(x)1 R(x)nil"))._repr_mimebundle_()["text/html"]
    html = reading.Outputs(1, tmp_path, "media").rewrite(new_code_cell(), output)
    (note,) = BeautifulSoup(html, "html.parser").select("li")
    assert note.find_parent("figcaption")


def test_the_switch_trades_scaffolding_for_answers_and_is_remembered(
    host: Host, page: Page
) -> None:
    def shown(texts: tuple[str, ...]) -> tuple[str, ...]:
        article = page.locator("article").inner_text()
        return tuple(text for text in texts if text in article)

    unit = f"{host.url}notebooks/01-first.html"
    page.goto(unit)
    assert (shown(SCAFFOLDING), shown(ONLY_FOR_READERS)) == (SCAFFOLDING, ())
    expect(page.locator(".rules")).to_be_visible()

    with page.expect_navigation():
        page.get_by_role("link", name="Read it").click()
    page.goto(unit)
    assert (shown(SCAFFOLDING), shown(ONLY_FOR_READERS)) == ((), ONLY_FOR_READERS)
    expect(page.locator(".rules")).to_be_visible()

    page.goto(f"{unit}?mode=try")
    assert shown(ONLY_FOR_READERS) == ()


def test_a_function_in_a_formula_is_set_apart_from_its_argument(host: Host, page: Page) -> None:
    page.goto(f"{host.url}notebooks/01-first.html?mode=read")
    name, argument = page.locator("math:visible", has_text="ln").locator("mi").all()
    name_end = name.evaluate("element => element.getBoundingClientRect().right")
    assert argument.evaluate("element => element.getBoundingClientRect().left") > name_end + 1


def test_the_film_has_a_ring_and_commits_a_write_within_seconds(host: Host, page: Page) -> None:
    page.set_viewport_size({"width": 1366, "height": 650})
    page.emulate_media(reduced_motion="no-preference")
    page.clock.install(time=0)
    page.clock.pause_at(3_600_000)
    page.goto(host.url)
    film = page.frame_locator(".film")
    expect(film.locator(".lk-play")).to_be_attached()
    page.clock.run_for(4000)
    expect(film.locator("[data-disc]")).to_have_count(5)
    expect(film.locator(".lk-replies")).to_contain_text("Done")


def test_on_a_phone_the_site_leads_to_the_book(host: Host, page: Page) -> None:
    page.set_viewport_size({"width": 390, "height": 700})
    for path in ("notebooks/index.html", "notebooks/01-first.html", "index.html"):
        page.goto(host.url + path)
        expect(page.locator("a[href*='lite/']:visible")).to_have_count(0)
    expect(page.locator(".entrances")).to_be_in_viewport(ratio=1)
    page.get_by_role("link", name="Read the book").click()
    expect(page.get_by_text("Answer: (b) 40; measured: 42.")).to_be_visible()
    assert page.evaluate("document.documentElement.scrollWidth") <= 390
    expect(page.locator(".rules")).not_to_have_css("padding-left", "0px")


def test_the_pdf_has_the_answers_of_units_and_no_scaffolding(sheets: list[str]) -> None:
    text = " ".join(sheets)
    for expected in (
        *ONLY_FOR_READERS,
        "Free to copy.",
        "Challenge. Goal 1. Stop n1.",
        "Rules: Doubling",
        "One computer.",
        "def root",
        "A printed table",
    ):
        assert expected in text
    for unwanted in (*SCAFFOLDING, "A nudge.", "step(", "prediction(", "\\times", "Knoten"):
        assert unwanted not in text


def test_the_pdf_has_no_imports_driver_code_raw_output_or_verdicts(sheets: list[str]) -> None:
    text = " ".join(sheets)
    for unwanted in ("import math", "print(", "1234.0", "7777", "Please wait", "Twice 4 is 8."):
        assert unwanted not in text


def test_the_caption_of_a_run_is_its_outcome(sheets: list[str]) -> None:
    text = " ".join(sheets)
    assert "Figure 1.1. Both are up." in text
    assert text.count("Both are up.") == 1  # The picture does not repeat it.


def test_the_pdf_solves_no_challenge_and_has_no_still_that_is_not_asked_for(
    sheets: list[str],
) -> None:
    for unwanted in ("Pull the plug.", "n1 is down.", "Unasked for.", "Figure 1.3."):
        assert unwanted not in " ".join(sheets)


def test_a_plot_is_described_by_its_caption_in_both_editions(host: Host) -> None:
    page = BeautifulSoup((host.folder / "notebooks/01-first.html").read_bytes(), "html.parser")
    for edition in (".try-only", ".read-only"):
        assert 'A "blank" plot.' in [image["alt"] for image in page.select(f"{edition} img")]


def test_the_contents_and_the_links_of_the_pdf_lead_to_the_right_pages(
    host: Host, sheets: list[str]
) -> None:
    for heading in ("A section", "First answers", "Glossary"):
        (number,) = re.findall(rf"{heading} ?(\d+)", sheets[1])
        assert heading in sheets[int(number) - 1]
    for number, sheet in enumerate(sheets[1:], start=2):
        assert str(number) in sheet.split()

    reader = PdfReader(host.folder / "course.pdf")
    (link,) = reader.pages[3].annotations or ()
    destination = reader.named_destinations[link.get_object()["/Dest"]]
    assert reader.get_destination_page_number(destination) == len(sheets) - 1  # the glossary


def test_figures_float_in_order_so_that_no_page_is_half_empty(sheets: list[str]) -> None:
    start = next(index for index, sheet in enumerate(sheets) if "Figure 2.1. So tall." in sheet)
    first, second, third = sheets[start : start + 3]
    assert "Paragraph 1." in first
    assert re.search(r"Figure 2\.2\. So tall\. Paragraph", second)
    assert "Figure 2.3. So tall." in third


def test_a_box_of_rules_is_on_one_page(sheets: list[str]) -> None:
    (sheet,) = (sheet for sheet in sheets if "Rules: Many" in sheet)
    assert sheet.count("A rule.") == 25


def test_a_figure_floats_neither_into_a_task_nor_past_it(sheets: list[str]) -> None:
    text = " ".join(sheets)
    assert text.index("Figure 3.2. So tall.") < text.index("A demand.")


def test_only_answers_refer_to_figures(sheets: list[str]) -> None:
    references = re.findall(r"(\S+) \([Ss]ee (Figure.*?)\)", " ".join(sheets))
    assert references == [("2.", "Figure 1.1."), ("500.", "Figure 3.1.")]


def test_the_book_has_only_what_is_released_and_never_the_answer_to_a_lab(
    course: Path, host: Host, sheets: list[str]
) -> None:
    lab = read_course(course).lab("largest")
    _, solution = cells.sources(cells.read(lab.solved))
    _, stub = cells.sources(cells.for_students(cells.read(lab.solved), lab.solved))
    secrets = {"".join(line.split()) for line in solution.splitlines() if line not in stub}
    assert secrets

    pages = [path.read_text("utf-8") for path in host.folder.rglob("*.html")]
    for texts in (sheets, [re.sub("<[^>]*>", "", page) for page in pages]):
        text = "".join("".join(texts).split())
        assert "Areleasedanswer" in text
        for secret in (*secrets, "Awithheldanswer", "Apremature"):
            assert secret not in text


def test_without_a_browser_nothing_is_built(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("labkit.cli.site.find_chromium", lambda: None)
    result = labkit("site", tmp_path / "site", "--pdf", "--week=1")
    assert result.exit_code == 2
    assert "--pdf prints with Chromium or Chrome" in result.output
    assert not (tmp_path / "site").exists()


def test_a_listing_leaves_out_how_a_class_is_drawn() -> None:
    source = 'class Shop(Node):\n    drawn = {\n        "watch": "cups"}\n\n    cups = 0'
    assert reading.listing(source) == "class Shop(Node):\n    cups = 0"


@pytest.mark.parametrize("source", ["import math; x = 1", "class Shop(Node): drawn = {}; x = 1"])
def test_a_listing_keeps_a_line_that_also_has_other_code(source: str) -> None:
    assert reading.listing(source) == source


def test_an_excerpt_in_the_search_has_only_searchable_text(host: Host, page: Page) -> None:
    page.goto(f"{host.url}search.html?q=first")
    excerpt = page.locator("li", has=page.locator("a[href*='01-first']")).locator(".context").first
    expect(excerpt).to_be_visible()
    assert not re.search("Try it|Read it|Open in your browser", excerpt.inner_text())
