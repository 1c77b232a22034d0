"""`python -m bench.screenshot`: the picture of a lab's check in README.md.

It is taken in JupyterLab, just after a learner has passed three stages of raft-election.
"""

import io
import sys
import tempfile
from pathlib import Path

from PIL import Image, ImageOps
from playwright.sync_api import sync_playwright

from labkit.catalog import cells, use_course
from labkit.cli.doctor import find_chromium
from tests.harness.browser import CHROMIUM_FLAGS, PageGuard
from tests.harness.lab import Lab, LabServer
from tests.harness.suites import COURSE, REPOSITORY
from tests.labs.test_stages import program_after

DOCS = REPOSITORY / "docs"
LAB = "raft-election"
# The picture of the failing run plays once, and then stands still at the violation.
PLAYING_MILLISECONDS = 15_000
PADDING = 24  # in pixels of the image
SET_THEME = "theme => window.jupyterapp.commands.execute('apputils:change-theme', { theme })"


def take_screenshots(lab: Lab) -> None:
    """Check the starter with its first three edits, and save the output in both themes."""
    given, _ = cells.read_sources(COURSE.lab(LAB).solved)
    check = f'from labkit.course import check\ncheck("{LAB}")'
    sources = [given, program_after(LAB, 3), check]
    page = lab.open(lab.write("check.ipynb", *sources), width=1400, height=900)
    lab.run_all(page)
    lab.wait_idle(page)
    page.wait_for_timeout(PLAYING_MILLISECONDS)

    for theme in ("light", "dark"):
        page.evaluate(SET_THEME, f"JupyterLab {theme.title()}")
        page.wait_for_selector(f"body[data-jp-theme-name$={theme.title()}]", state="attached")
        page.wait_for_selector("#jupyterlab-splash", state="detached")
        outputs = page.locator(".jp-OutputArea:has(.lk-news)")
        outputs.scroll_into_view_if_needed()
        # Leave out the margin in which JupyterLab shows its prompts.
        clip = outputs.bounding_box()
        margin = outputs.locator(".jp-OutputPrompt").first.bounding_box()["width"]
        clip |= {"x": clip["x"] + margin, "width": clip["width"] - margin}
        image = Image.open(io.BytesIO(page.screenshot(clip=clip)))
        background = image.getpixel((image.width - 1, 0))
        file = DOCS / f"check-{theme}.webp"
        ImageOps.expand(image, PADDING, background).save(file, lossless=True)
        print(f"{file}: {file.stat().st_size / 1e3:.0f} kB")


def main() -> None:
    chromium = find_chromium()
    if chromium is None:
        sys.exit("Chromium is not installed: `labkit doctor` says how to get it")
    use_course(str(REPOSITORY))
    with tempfile.TemporaryDirectory() as home, sync_playwright() as playwright:
        server = LabServer(Path(home))
        try:
            server.wait()
            browser = playwright.chromium.launch(executable_path=chromium, args=CHROMIUM_FLAGS)
            take_screenshots(Lab(server, browser.new_context(device_scale_factor=2), PageGuard()))
        finally:
            server.stop()


if __name__ == "__main__":
    main()
