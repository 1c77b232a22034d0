"""`python -m bench.challenge`: pictures of a challenge's view, without starting JupyterLab.

For each goal it takes a picture of the opening, of each prompt and the verdict if nobody acts,
and of each remark and the end of "Show me".
"""

import argparse
import sys
from pathlib import Path

from playwright.sync_api import Page, sync_playwright

from labkit.catalog import use_course
from labkit.cli.doctor import find_chromium
from labkit.course.notebook.challenge_game import Game
from labkit.course.notebook.challenges import challenges_of
from tests.harness.browser import CHROMIUM_FLAGS
from tests.harness.challenge_page import ChallengePage, show_without_jupyter
from tests.harness.challenges import finder
from tools.executor import REPOSITORY

# The width of a cell's output in JupyterLab on a laptop, with the file browser open.
VIEWPORT = {"width": 950, "height": 650}
POLL_MILLISECONDS = 200


def _photograph_goal(page: Page, view: ChallengePage, prefix: str) -> None:
    files: list[str] = []

    def photograph() -> None:
        files.append(f"{prefix}-{len(files)}.png")
        view.box.screenshot(path=files[-1])
        print(files[-1], flush=True)

    def photograph_each_card() -> None:
        """Play on until the run stops for good."""
        shown_cards = {""}
        while not view.box.locator(".lk-alert").is_visible():
            page.wait_for_timeout(POLL_MILLISECONDS)
            is_paused = view.box.locator(".lk-play").inner_text() != "Pause"
            card = view.card.inner_text().strip()
            if card not in shown_cards:
                shown_cards.add(card)
                photograph()
            if is_paused and not view.continue_button.is_visible():
                return
            if is_paused:
                view.play()
        photograph()

    photograph()
    view.hurry()
    photograph_each_card()
    view.press("Show me")
    photograph_each_card()


def main() -> None:
    """Write the pictures, and print their paths."""
    challenges = {
        challenge.name: (unit, challenge)
        for unit in use_course(REPOSITORY).units
        for challenge in challenges_of(unit)
    }
    parser = argparse.ArgumentParser(prog="python -m bench.challenge", description=__doc__)
    parser.add_argument("name", choices=challenges, help="the challenge")
    parser.add_argument("--out", type=Path, required=True, help="the folder for the pictures")
    parser.add_argument("--goal", type=int, help="only this goal, from 1")
    parser.add_argument("--dark", action="store_true", help="use the dark theme")
    options = parser.parse_args()
    chromium = find_chromium()
    if chromium is None:
        sys.exit("Chromium is not installed: `labkit doctor` says how to get it")

    unit, challenge = challenges[options.name]
    goal_count = len(challenge.goals)
    options.out.mkdir(parents=True, exist_ok=True)
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=chromium, args=CHROMIUM_FLAGS)
        for number in [options.goal] if options.goal else range(1, goal_count + 1):
            page = browser.new_page(viewport=VIEWPORT)
            page.emulate_media(color_scheme="dark" if options.dark else "light")
            game = Game(challenge, finder(unit))
            game.choose_goal(number - 1)
            view = show_without_jupyter(page, game)
            prefix = options.out / f"{challenge.name.replace(' ', '-')}-{number}"
            _photograph_goal(page, view, str(prefix))
        browser.close()


if __name__ == "__main__":
    main()
