"""`python -m bench.film`: the animation in README.md.

The picture plays a run of Raft in headless Chromium, whose clock stands still between two frames:
so the film is the same on every machine, however slow.
"""

import argparse
import io
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

from PIL import Image
from playwright.sync_api import Browser, sync_playwright

from labkit.cli.doctor import find_chromium
from labkit.site.book import FILM_START, film
from labkit.view import Replay
from tests.harness.browser import CHROMIUM_FLAGS

DOCS = Path(__file__).parents[1] / "docs"
WIDTH = 880  # GitHub shows a README about 830 pixels wide
SHARPNESS = 1.25  # pixels of the film for each of the page
FRAMES = 10  # a second
REST = 1200  # milliseconds for which the last frame stays


def frames(browser: Browser, page: Path, theme: str) -> Iterator[Image.Image]:
    """The picture as it plays, in the light or the dark theme."""
    context = browser.new_context(
        viewport={"width": WIDTH, "height": 800}, device_scale_factor=SHARPNESS, color_scheme=theme
    )
    tab = context.new_page()
    tab.clock.install(time=0)
    tab.goto(page.as_uri())
    tab.wait_for_selector(".lk-words")
    tab.clock.pause_at(3_600_000)
    tab.click(".lk-play")
    tab.mouse.move(0, 0)
    place = tab.locator(".labkit-view").bounding_box()
    tab.clock.run_for(1000 // FRAMES)
    while tab.locator(".lk-play").get_attribute("aria-label") == "Pause":
        tab.clock.run_for(1000 // FRAMES)
        image = Image.open(io.BytesIO(tab.screenshot(clip=place))).convert("RGB")
        yield image.point(lambda value: 5 * round(value / 5))  # fewer colours: a third less to load
    context.close()


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m bench.film", description=__doc__)
    parser.add_argument(
        "--to", metavar="FOLDER", type=Path, default=DOCS, help="where the films go (default: docs)"
    )
    parser.add_argument(
        "themes", nargs="*", default=["light", "dark"], help="light, dark (default: both)"
    )
    options = parser.parse_args()
    chromium = find_chromium()
    if chromium is None:
        sys.exit("Chromium is not installed: `labkit doctor` says how to get it")
    with sync_playwright() as playwright, tempfile.TemporaryDirectory() as folder:
        browser = playwright.chromium.launch(executable_path=chromium, args=CHROMIUM_FLAGS)
        page = Replay(film().trace, at=FILM_START).save(Path(folder) / "raft.html")
        for theme in options.themes:
            first, *others = frames(browser, page, theme)
            file = options.to / f"film-{theme}.webp"
            pace = [1000 // FRAMES] * len(others) + [REST]
            first.save(
                file,
                save_all=True,
                append_images=others,
                duration=pace,
                loop=0,
                lossless=True,
                quality=20,
                method=1,
            )
            print(f"{file}: {file.stat().st_size / 1e6:.2f} MB")
        browser.close()


if __name__ == "__main__":
    main()
