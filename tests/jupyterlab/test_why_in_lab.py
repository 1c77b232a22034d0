"""A learner interrupts `why`, and clicks a note."""

from playwright.sync_api import expect

from labkit.catalog import cells
from tests.harness.lab import Lab
from tests.harness.suites import COURSE


def test_a_note_opens_the_run_of_the_program_without_its_line(lab: Lab) -> None:
    given, solution = cells.read_sources(COURSE.lab("raft-election").solved)
    last_cell = "from labkit.course import why\nwhy('raft-election')"
    page = lab.open(lab.write("why.ipynb", given, solution, last_cell), width=1366, height=650)
    lab.run_all(page)
    listing = page.locator(".labkit-widget .labkit-why")
    line = listing.locator(".line").filter(has_text='self.disk["term"] = term')
    note = line.get_by_role("button")

    expect(note).to_contain_text("went back from term", timeout=120_000)
    page.evaluate("() => window.jupyterapp.commands.execute('notebook:interrupt-kernel')")
    lab.wait_idle(page)
    expect(listing).to_contain_text("Choose a statement")

    note.click()
    run = listing.locator(".run")
    expect(run.locator(".said > strong")).to_contain_text("went back from term", timeout=60_000)
    expect(run.locator(".lkf-pane:visible")).to_contain_text("self.term")
    run.get_by_role("button", name="Debugger").click()
    expect(run.frame_locator("iframe").locator(".lk-marked-line")).to_contain_text("self.term")
    expect(run).not_to_contain_text("Hint", use_inner_text=True)
    expect(line.locator(".removed").first).to_be_visible()

    note.click()
    expect(run).to_have_count(0)
