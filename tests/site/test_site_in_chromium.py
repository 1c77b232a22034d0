"""A sample of the stock course as a site: under a path prefix, with every other host blocked."""

import json
import os
import re
import subprocess
import zipfile
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from playwright.sync_api import Browser, BrowserContext, Page, Request, expect

from labkit.catalog import cells, read_course
from tests.harness.browser import CHROMIUM_FLAGS, PageGuard
from tests.harness.challenge_page import ChallengePage
from tests.harness.courses import labkit, snapshot
from tests.harness.lab import REPOSITORY
from tests.harness.leaks import leaks
from tests.harness.site import START_TIMEOUT, Host, Workbench, hosted

pytestmark = [pytest.mark.timeout(900), pytest.mark.xdist_group("site")]

COURSE = read_course(REPOSITORY)
WELCOME = "notebooks/01-welcome.ipynb"
RPC = "exercises/rpc/rpc.ipynb"
# JupyterLite asks the host about folders that exist only in the browser
MISSING_LISTING = r"404.*/lite/api/"
# The open notebook has changed, and its autosave starts as soon as the learner confirms an import.
AUTOSAVE_DURING_IMPORT = """() => {
  const { context } = jupyterapp.shell.currentWidget;
  window.confirm = () => {
    context.model.dirty = true;
    setTimeout(() => context.save());
    return true;
  };
}"""


@pytest.fixture(scope="module")
def host(
    browser: Browser, tmp_path_factory: pytest.TempPathFactory, pytestconfig: pytest.Config
) -> Iterator[Host]:
    site = tmp_path_factory.mktemp("site")
    sample = [f"--only={name}" for name in (1, 3, 7, "rpc")]
    sample.append(f"--week={COURSE.unit('clocks').week}")  # that of unit 7
    cache = pytestconfig.cache.mkdir("user-cache") / "labkit"
    result = labkit("site", site, "--course", REPOSITORY, "--cache", cache, *sample)
    assert result.exit_code == 0, result.output
    with hosted(site) as host:
        yield host


@pytest.fixture
def start_browser(
    browser: Browser, chromium_path: str, guard: PageGuard, tmp_path: Path
) -> Iterator[Callable[[str], Page]]:
    """Ends the previous browser process, and starts another with the profile of this name."""
    running: list[BrowserContext] = []

    def start(profile: str) -> Page:
        while running:
            running.pop().close()
        # less to draw
        options = {
            "executable_path": chromium_path,
            "args": CHROMIUM_FLAGS,
            "reduced_motion": "reduce",
        }
        running.append(
            browser.browser_type.launch_persistent_context(tmp_path / profile, **options)
        )
        guard.watch(running[0])
        return running[0].new_page()

    guard.allow(MISSING_LISTING)
    yield start
    for context in running:
        context.close()


def solved_cells(path: Path) -> dict[str, str]:
    return {
        cell.id: cell.source for cell in cells.read(path).cells if cells.has_solution(cell.source)
    }


def test_the_landing_page_plays_by_itself_within_500_kb_even_uncompressed(
    host: Host, page: Page
) -> None:
    host.sent.clear()
    page.goto(host.url)
    expect(page.frame_locator(".film").locator(".lk-play")).to_have_attribute("aria-label", "Pause")
    assert sum((host.folder / path).stat().st_size for path, _ in host.sent) < 500_000


def test_a_unit_hides_each_answer_until_a_prediction_and_its_replays_share_a_player(
    host: Host, page: Page
) -> None:
    host.sent.clear()
    page.goto(f"{host.url}notebooks/01-welcome.html")
    question = page.locator("#cell-asleep")
    expect(question.get_by_text("The answer is").first).to_be_hidden()
    expect(question.get_by_text("Explanation", exact=True)).to_be_hidden()
    question.locator("summary", has_text="a minute").click()
    expect(
        question.get_by_text("You predicted “a minute”. The answer is “no time is enough”.")
    ).to_be_visible()
    expect(page.locator("#cell-opening")).to_contain_text("Challenge:")
    expect(page.get_by_role("link", name="Make your own moves")).to_be_visible()
    replay = page.frame_locator("#cell-lossy iframe")
    replay.locator(".lk-play").click()
    expect(replay.locator(".lk-words")).to_contain_text("hears it from")
    assert len([path for path, _ in host.sent if "player" in path]) == 1
    assert "reference code" not in page.content()
    assert len(list(host.folder.glob("_media/*.html"))) > 2
    assert len(list(host.folder.glob("_media/player-*.js"))) == 1


def test_pages_fit_a_phone(host: Host, page: Page) -> None:
    page.set_viewport_size({"width": 375, "height": 700})
    for path in (
        "index",
        "notebooks/index",
        "notebooks/07-clocks",
        "docs/glossary",
        "api/labkit",
    ):
        page.goto(f"{host.url}{path}.html")
        assert page.evaluate("document.documentElement.scrollWidth") <= 375, path


def test_the_landing_page_offers_a_handout_to_start_from(host: Host, tmp_path: Path) -> None:
    assert 'href="handout.zip"' in (host.folder / "index.html").read_text("utf-8")
    result = labkit("start", tmp_path / "work", "--from", host.folder / "handout.zip", "--no-lab")
    assert result.exit_code == 0, result.output
    assert (tmp_path / "work" / RPC).is_file()
    assert not list((tmp_path / "work").glob("*solutions"))


def test_no_file_of_the_site_has_an_answer(host: Host) -> None:
    files = {
        path.relative_to(host.folder).as_posix(): content
        for path, content in snapshot(host.folder).items()
    }
    assert not [path for path in files if "solutions/" in path]
    assert not leaks(files)


LARGE_STORE = """
import os, labkit
class Store(Node):
    def start(self):
        self.data = {}
        self.every(1, self.write)
    def write(self):
        self.data[f"key {len(self.data)}"] = self.now
store = Cluster(Store, size=1)
store.run(1000)
store.trace.save("/tmp/store.jsonl")
again = labkit.Trace.open("/tmp/store.jsonl")
print(*(len(again.at(time).state["n1"]["data"]) for time in (1000, 500)), end=" ")
print(again.digest() == store.trace.digest(), os.path.getsize("/tmp/store.jsonl") < 1e6)
store.view()
"""


def start_from_the_landing_page(host: Host, page: Page) -> Workbench:
    lite = Workbench(page)
    lite.page.goto(host.url)
    host.sent.clear()
    lite.page.get_by_text("Start in your browser").click()
    expect(lite.page.get_by_text("Python is starting in your browser")).to_be_visible()
    lite.wait(WELCOME)
    assert "Let everyone hear the rumour" in lite.run("opening")
    assert sum(size for _, size in host.sent) <= 16_000_000
    expect(lite.page.locator("#labkit-waiting")).to_have_count(0)
    assert lite.page.evaluate("jupyterapp.shell.leftCollapsed")
    return lite


def test_a_learner_wins_challenges_and_is_told_what_a_browser_cannot_do(
    host: Host, start_browser: Callable[[str], Page]
) -> None:
    lite = start_from_the_landing_page(host, start_browser("laptop"))
    lite.run("imports")
    assert 0 < file_accesses(lite, "imports") < 10
    meet_two_challenges(lite)
    files = "import IPython, json, labkit\nprint(IPython.__file__, json.__file__, labkit.__file__)"
    suffixes = [Path(file).suffix for file in lite.run("village", files).split()]
    assert suffixes == [".pyc", ".pyc", ".py"]
    error_in_bytecode = lite.run("village", "json.loads('{')")
    assert "json/decoder.py" in error_in_bytecode and "Expecting property" in error_in_bytecode
    pie = "import matplotlib.pyplot as plt\nwedges, texts = plt.pie([1])\nprint(6 * 7)"
    assert lite.run("village", pie).startswith("42")
    assert lite.run("village", LARGE_STORE).startswith("1000 500 True True")
    endless = (
        "class Stuck(Node):\n    def start(self):\n        while True: pass\n\nCluster(Stuck, "
        "size=1).run(1)"
    )
    assert "is there an endless loop?" in lite.run("village", endless)
    impatient = (
        "import labkit.site.browser.kernel as kernel\nkernel.CELL_TIME_LIMIT = 1\n"
        "while True: a, b = 1, 2"
    )
    assert "is there an endless loop?" in lite.run("village", impatient)
    lite.page.evaluate(
        "jupyterapp.shell.currentWidget.content.activeCell.model.setMetadata('tags', ['needs-os'])"
    )
    assert "This cell was skipped" in lite.run("village")
    with lite.page.expect_popup() as book:
        lite.page.locator("a[href$='glossary.md#deterministic']").click()
    assert book.value.url.endswith("/docs/glossary.html#deterministic")
    book.value.close()


@pytest.mark.audit  # test_updates_in_chromium.py checks, exports and imports a small lab.
@pytest.mark.timeout(1500)  # it starts three kernels, which takes minutes beside other tests
def test_a_learner_completes_a_unit_and_a_lab_and_keeps_the_work(
    host: Host, start_browser: Callable[[str], Page], tmp_path: Path
) -> None:
    lite = start_from_the_landing_page(host, start_browser("laptop"))
    complete_the_unit(lite)
    lite.open(RPC)
    complete_the_lab(lite)

    lite = Workbench(start_browser("laptop"))
    lite.page.goto(f"{host.url}lite/lab/index.html?path={RPC}")
    lite.page.wait_for_function(
        "() => window.jupyterapp?.shell.currentWidget?.context?.isReady", timeout=START_TIMEOUT
    )
    with lite.page.expect_download() as download:
        lite.page.get_by_role("button", name="Export work").click()
    download.value.save_as(tmp_path / "work.zip")
    with zipfile.ZipFile(tmp_path / "work.zip") as work:
        assert work.testzip() is None
        assert cells.sources(json.loads(work.read(RPC))) == cells.read_sources(
            COURSE.lab("rpc").solved
        )

    lite = Workbench(start_browser("library"))
    lite.page.goto(f"{host.url}lite/lab/index.html?path={WELCOME}")
    lite.wait(WELCOME)
    lite.page.on("dialog", lambda dialog: dialog.accept())
    file_chooser = lite.page.locator("#labkit-buttons input")
    file_chooser.set_input_files(write_damaged_zip(tmp_path / "damaged.zip"))
    expect(lite.page.get_by_text("damaged.zip was not imported")).to_be_visible()
    lite.page.evaluate(AUTOSAVE_DURING_IMPORT)
    file_chooser.set_input_files(tmp_path / "work.zip")
    expect(lite.page.get_by_text(re.compile(r"Imported \d+ files"))).to_be_visible(timeout=60_000)
    assert "YOUR CODE HERE" not in lite.source("chatterbox")
    stored = "path => jupyterapp.serviceManager.contents.get(path, { content: true })"
    assert "YOUR CODE HERE" not in json.dumps(lite.page.evaluate(stored, WELCOME))
    lite.run("opening", "from labkit.course import overview\noverview()")
    progress = lite.page.locator(".labkit-overview").first
    expect(progress).to_contain_text("✓ 3 of 3 tasks, 1 of 2 predictions")
    expect(progress).to_contain_text("★ 1 goal won")
    expect(progress).to_contain_text("✓ 10 of 10 points")


def write_damaged_zip(file: Path) -> Path:
    """Write a zip file whose damage only a checksum reveals."""
    with zipfile.ZipFile(file, "w") as archive:
        archive.writestr("notes.txt", "intact")
    file.write_bytes(file.read_bytes().replace(b"intact", b"broken"))
    return file


def complete_the_unit(lite: Workbench) -> None:
    solutions = solved_cells(COURSE.units[0].solved)
    for cell in ("imports", "village", "thousand"):
        lite.run(cell)
    lite.page.get_by_role("button", name="more often", exact=True).click()
    expect(
        lite.page.locator(".labkit-widget").get_by_text("predicted “more often”")
    ).to_be_visible()
    for cell in ("chatterbox", "rumour", "bob", "ada", "patience", "considerate", "quiet"):
        lite.run(cell, solutions.get(cell))
    meet_two_challenges(lite)
    lite.wait_saved()


def file_accesses(lite: Workbench, cell: str) -> int:
    """Run a cell, and count the kernel's accesses to files. Each is a slow request to the page."""
    addresses = []

    def note(request: Request) -> None:
        addresses.append(request.url)

    lite.page.on("request", note)
    lite.run(cell)
    lite.page.remove_listener("request", note)
    return sum("api/drive" in address for address in addresses)


def meet_two_challenges(lite: Workbench) -> None:
    lite.page.emulate_media(reduced_motion="no-preference")
    lite.run("opening")
    rumour = ChallengePage(lite.page)
    rumour.press("Goal 2")
    rumour.hurry()
    rumour.on_node("n3", "Crash")
    rumour.play()
    rumour.expect_stop("Your move")
    rumour.on_node("n3", "Restart")
    rumour.expect_stop("Goal reached")

    # The sample of the course has no other challenge, so the one of the guide takes its place.
    guide = (REPOSITORY / "docs" / "write-a-unit.md").read_text("utf-8")
    (example,) = [code for code in guide.split("```") if "CHALLENGES" in code]
    show = (
        "from labkit.course.notebook import challenges\n"
        "unit, _ = challenges.locate_challenge('stop the rumour')\n"
        "challenges.locate_challenge = lambda _: (unit, CHALLENGES[0])"
    )
    lite.run("village", f"{example.removeprefix('python')}\n{show}")
    lite.run("opening")
    election = ChallengePage(lite.page)
    election.choose("Servers", "3")
    expect(election.box.locator(".lk-node")).to_have_count(3)
    election.on_node(election.box.locator(".lk-leader").get_attribute("data-node"), "Cut off")
    election.hurry()
    election.play()
    election.expect_stop("Goal reached")
    lite.page.emulate_media(reduced_motion="reduce")


def complete_the_lab(lite: Workbench) -> None:
    lite.run("play", "import os\nos.environ['LABKIT_ADVERSARY_RUNS'] = '5'")
    lite.run("given")
    for cell, source in solved_cells(COURSE.lab("rpc").solved).items():
        lite.run(cell, source)
    assert "10 of 10 points" in lite.run("check")
    lite.wait_saved()
    assert f"and in the file {RPC}" in lite.run("submit")
    lite.run("play", "from labkit.course import continue_from\ncontinue_from('rpc', 'Store')")
    assert "class Store" in lite.source("play")
    lite.run("play", "")
    lite.wait_saved()


@pytest.mark.audit  # The learner who wins challenges runs parts of the units in Pyodide.
def test_units_run_to_their_end_in_pyodide_without_sockets_and_matplotlib(host: Host) -> None:
    units = ["00-start", "01-welcome", "03-sockets", "07-clocks"]
    command = ["node", Path(__file__).with_name("run_in_pyodide.mjs"), host.folder]
    command += [f"notebooks/{unit}.ipynb" for unit in units]
    done = subprocess.run(
        command, env=os.environ | {"OUTPUTS": "1"}, capture_output=True, text=True, check=False
    )
    reports = {
        Path(report["path"]).stem: report for report in map(json.loads, done.stdout.splitlines())
    }
    assert [report["errors"] for report in reports.values()] == [{}] * len(units), done.stderr
    sockets = reports["03-sockets"]["outputs"]
    assert "This cell was skipped" in sockets["chat-tcp"] and "after the restart" in sockets["stop"]
    assert "over TCP: I am not angry" in (host.folder / "notebooks/03-sockets.html").read_text(
        "utf-8"
    )
    figure = "_media/07-clocks-which-1.svg"
    assert f'src="SITE/{figure}"' in reports["07-clocks"]["outputs"]["which"]
    assert (host.folder / figure).is_file()
