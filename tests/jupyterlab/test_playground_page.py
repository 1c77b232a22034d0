"""The playground's first screen, in a notebook that is not trusted."""

from playwright.sync_api import expect

from labkit.site.lite import NOTEBOOK_STYLE
from tests.harness.lab import Lab
from tools.playground_opening import PLAYGROUND

START_TIMEOUT = 60_000  # milliseconds, for importing labkit on a busy machine


def test_one_keystroke_turns_the_picture_into_a_cluster_beside_the_things_to_try(lab: Lab) -> None:
    page = lab.open(PLAYGROUND, width=1366, height=650)
    # `labkit start` does these two things.
    page.add_style_tag(path=NOTEBOOK_STYLE)
    page.evaluate("jupyterapp.shell.collapseLeft()")
    picture = page.get_by_role("img", name="stands for election")
    expect(picture).to_be_in_viewport(ratio=1)

    picture.click()
    page.keyboard.press("Shift+Enter")

    expect(page.locator("[data-disc]")).to_have_count(5, timeout=START_TIMEOUT)
    expect(page.get_by_role("button", name="Put (x, 1)")).to_be_in_viewport()
    expect(page.get_by_role("button", name="Continue")).to_be_in_viewport()
    expect(page.locator(".labkit-beside").first).to_be_in_viewport(ratio=1)
