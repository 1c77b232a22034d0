"""`python -m bench.screenshot`: the pictures of failures in README.md and the documentation.

They are taken in JupyterLab. The README's shows a learner who has just passed three stages.
"""

import io
import re
import sys
import tempfile
from pathlib import Path

from PIL import Image, ImageOps
from playwright.sync_api import Page, sync_playwright

from labkit.catalog import cells, use_course
from labkit.cli.doctor import find_chromium
from tests.harness.browser import CHROMIUM_FLAGS, PageGuard
from tests.harness.lab import Lab, LabServer
from tests.harness.suites import COURSE, REPOSITORY
from tests.labs.test_stages import program_after

DOCS = REPOSITORY / "docs"
LAB = "raft-election"
PADDING = 24  # in pixels of the image
SET_THEME = "theme => window.jupyterapp.commands.execute('apputils:change-theme', { theme })"


def take_screenshots(lab: Lab) -> None:
    """Save the check of a lab in both themes, and the example of the guide to failures."""
    given, _ = cells.read_sources(COURSE.lab(LAB).solved)
    check = f'from labkit.course import check\ncheck("{LAB}")'
    page = run_cells(lab, "check.ipynb", given, program_after(LAB, 3), check)
    for theme in ("dark", "light"):
        page.evaluate(SET_THEME, f"JupyterLab {theme.title()}")
        page.wait_for_selector(f"body[data-jp-theme-name$={theme.title()}]", state="attached")
        page.wait_for_selector("#jupyterlab-splash", state="detached")
        save_failure(page, DOCS / f"check-{theme}.webp")

    guide = (DOCS / "when-a-check-fails.md").read_text("utf-8")
    example = re.findall(r"```python\n(.*?)```", guide, re.DOTALL)[0]
    save_failure(run_cells(lab, "party.ipynb", example), DOCS / "failure.webp")


def run_cells(lab: Lab, name: str, *sources: str) -> Page:
    page = lab.open(lab.write(name, *sources), width=1400, height=900)
    lab.run_all(page)
    lab.wait_idle(page)
    return page


def save_failure(page: Page, file: Path) -> None:
    """Save the output that has a failure, down to the buttons below its diagram."""
    outputs = page.locator(".jp-OutputArea:has(.lk-failure)")
    outputs.scroll_into_view_if_needed()
    clip = outputs.bounding_box()
    screen = outputs.locator(".lk-failure").bounding_box()
    clip |= {"x": screen["x"], "width": screen["width"]}
    clip["height"] = screen["y"] + screen["height"] - clip["y"]
    image = Image.open(io.BytesIO(page.screenshot(clip=clip)))
    background = image.getpixel((image.width - 1, 0))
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
