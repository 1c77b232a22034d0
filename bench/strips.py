"""`python -m bench.strips`: four frames of each animation of some units, to look at.

It also prints what a reader could not read: text that is tiny, cut, clipped or covered, and
captions that are too fast. It reports recordings that cannot be taken over, too. A notebook is
executed again only if it or a Python source has changed.
"""

import argparse
import hashlib
import io
import math
import shutil
import sys
from pathlib import Path

from PIL import Image
from playwright.sync_api import sync_playwright

from labkit.catalog import Lab, Unit, read_course
from labkit.cli.doctor import find_chromium
from tests.harness.browser import CHROMIUM_FLAGS
from tests.harness.projector import Animation, Projector, read_animations
from tools.executor import REPOSITORY, execute

CACHE = REPOSITORY / "build" / "animations"
COLUMNS = 2
GAP = 6  # pixels between two frames


def animations_of(unit: Unit | Lab, *, even_if_stale: bool) -> list[Animation]:
    """Return the animations of a solved notebook, from the cache if they are there."""
    folder = CACHE / type(unit).__name__.lower() / unit.package  # paxos is both
    stamp = folder / "sources.digest"
    digest = _digest_of_sources(unit)
    is_usable = stamp.exists() and (even_if_stale or stamp.read_text(encoding="ascii") == digest)
    if not is_usable:
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir(parents=True)
        execute(unit.solved, animations=folder)
        stamp.write_text(digest, encoding="ascii")
    return read_animations(folder)


def _digest_of_sources(unit: Unit | Lab) -> str:
    files = [unit.solved, *unit.folder.rglob("*.py"), *(REPOSITORY / "labkit").rglob("*.py")]
    digest = hashlib.sha256()
    for file in sorted(files):
        digest.update(file.read_bytes())
    return digest.hexdigest()


def strip(frames: list[bytes]) -> Image.Image:
    """Arrange PNG pictures in rows."""
    images = [Image.open(io.BytesIO(frame)) for frame in frames]
    width = max(image.width for image in images) + GAP
    height = max(image.height for image in images) + GAP
    rows = math.ceil(len(images) / COLUMNS)
    sheet = Image.new("RGB", (COLUMNS * width - GAP, rows * height - GAP), "grey")
    for index, image in enumerate(images):
        row, column = divmod(index, COLUMNS)
        sheet.paste(image, (column * width, row * height))
    return sheet


def _parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m bench.strips", description=__doc__)
    parser.add_argument("units", nargs="*", help="units by number, labs by name (default: all)")
    parser.add_argument(
        "--out", type=Path, metavar="FOLDER", help="where the pictures go (default: only check)"
    )
    parser.add_argument("--only", type=int, metavar="N", help="only a unit's Nth animation, from 1")
    parser.add_argument("--frames", type=int, default=4, help="frames in a strip (default: 4)")
    parser.add_argument("--dark", action="store_true", help="use the dark theme")
    parser.add_argument("--no-captions", action="store_true", help="hide captions and chapters")
    parser.add_argument(
        "--stale", action="store_true", help="use cached animations even if sources have changed"
    )
    options = parser.parse_args()

    course = read_course(REPOSITORY)
    entries = {str(unit.number): unit for unit in course.units}
    entries |= {lab.name: lab for lab in course.labs}
    for name in options.units:
        if name not in entries:
            parser.error(f"there is no unit or lab {name!r}; there are {', '.join(entries)}")
    options.units = {name: entries[name] for name in options.units or entries}
    return options


def _save_strip(projector: Projector, name: str, options: argparse.Namespace) -> None:
    if options.dark:
        name += "-dark"
    if options.no_captions:
        name += "-bare"
    file = options.out / f"{name}.png"
    options.out.mkdir(parents=True, exist_ok=True)
    frames = projector.frames(options.frames, with_captions=not options.no_captions)
    strip(frames).save(file, compress_level=1)
    print(f"  {file}")


def main() -> int:
    """Write the strips and print the problems. Return 1 if there are any."""
    options = _parse_arguments()
    chromium = find_chromium()
    if chromium is None:
        sys.exit("Chromium is not installed: `labkit doctor` says how to get it")
    animations = [
        (name, animation)
        for name, unit in options.units.items()
        for animation in animations_of(unit, even_if_stale=options.stale)
        if options.only in (None, animation.number)
    ]
    if not animations:
        sys.exit("There is no such animation.")

    has_problems = False
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=chromium, args=CHROMIUM_FLAGS)
        projector = Projector(browser.new_page(color_scheme="dark" if options.dark else "light"))
        for name, animation in animations:
            print(f"{name}, animation {animation.number}: {animation.title}", flush=True)
            problems = [*projector.inspect(animation), animation.take_over_problem]
            for problem in filter(None, problems):
                print(f"  - {problem}")
                has_problems = True
            if options.out:
                _save_strip(projector, f"{name.zfill(2)}-{animation.number}", options)
        browser.close()
    return int(has_problems)


if __name__ == "__main__":
    sys.exit(main())
