"""The debugger in the replay of a failing run."""

from typing import Any

from playwright.sync_api import FrameLocator, Page, expect

from labkit.view import Replay
from tests.harness.axe import violations
from tests.harness.browser import click_flight
from tests.view.debugged_run import MARKUP, debugged_run

# In place of bridge.js and a kernel: it keeps the questions, and a test answers them.
BRIDGE = """() => {
  window.asked = [];
  window.tell = (message) => frames[0].postMessage(message, "*");
  addEventListener("message", ({ data }) => data.labkit === "ask" && asked.push(data));
  tell({ labkit: "kernel", isAvailable: true });
}"""
OUTLINE_FIELDS = ("number", "kind", "node", "time", "text", "cause")


def open_report(page: Page, document: dict[str, Any]) -> FrameLocator:
    page.set_content(f"<!DOCTYPE html>{Replay(document, layout='compact').fragment(still=False)}")
    return page.frame_locator("iframe")


def expect_step(player: Page | FrameLocator, number: int) -> None:
    expect(player.locator(".lk-step > header b").first).to_have_text(f"Step {number}")


def open_excerpt(page: Page) -> FrameLocator:
    """Open a report that has saved only steps 4 and 5, without their prints."""
    document = debugged_run()
    debugger = document["debugger"]
    debugger["steps"] = [step | {"printed": ""} for step in debugger["steps"][3:]]
    debugger["steps"][-1]["invocations"] = []
    player = open_report(page, document)
    expect_step(player, 5)
    return player


def answer(page: Page, question: dict[str, Any], numbers: list[int], error: str = "") -> None:
    """Wait for a question, which must be the only one, and answer it with some steps."""
    page.wait_for_function("asked.length")
    (request,) = page.evaluate("asked.splice(0)")
    assert request["question"] == question
    steps = [debugged_run()["debugger"]["steps"][number - 1] for number in numbers]
    if question["type"] == "outline":
        steps = [{name: step.get(name) for name in OUTLINE_FIELDS} for step in steps]
        steps = [step | {"printed": f"in step {step['number']}"} for step in steps]
    elif question["type"] == "step":
        steps = [step | {"invocations": []} for step in steps]
    reply = {"labkit": "answer", "id": request["id"], "answer": {"steps": steps}, "error": error}
    page.evaluate("reply => tell(reply)", reply)


def test_a_value_leads_to_its_writer_and_to_its_history(page: Page):
    document = debugged_run()
    write = {"name": "self.voted_for", "place": "self.voted_for", "text": "'n2'", "use": "write"}
    visits = [{"line": 9}, {"line": 10, "values": [write]}]
    call = {"name": "ask", "source": 0, "first_line": 5, "last_line": 13, "visits": visits}
    document["debugger"]["steps"][2]["invocations"] = [call]
    player = open_report(page, document)
    expect_step(player, 5)
    expect(player.locator(".labkit-view")).not_to_contain_text("n1 refuses for good")

    player.get_by_role("link", name="step 3", exact=True).click()
    expect_step(player, 3)
    player.get_by_role("button", name="Back to step 5").click()
    expect_step(player, 5)

    player.get_by_role("button", name="History of self.voted_for").click()
    notes = player.locator(".lk-step-row > small")
    expect(notes).to_have_text(["(not set) → None", "None → 'n2'", "reads 'n2'"])
    expect(player.locator(".lk-list-gap")).to_be_hidden()
    notes.nth(1).click()
    expect_step(player, 3)
    expect(player.locator(".lk-marked-line")).to_contain_text("self.voted_for = sender")


def test_a_history_folds_like_readers_and_leads_from_a_key_to_its_attribute(page: Page):
    document = debugged_run()
    steps = document["debugger"]["steps"]
    steps[4]["reads"] = [{"name": "self.voted_for[0]", "value": "'n'"}]
    steps += [steps[4] | {"number": number} for number in (6, 7, 8)]
    player = open_report(page, document)
    numbers = player.locator(".lk-step-row > i")

    player.get_by_role("button", name="History of self.voted_for[0]").click()
    expect(numbers).to_have_text(["1", "3", "5"])
    player.get_by_role("button", name="3 more like it, until step 8").click()
    expect(numbers).to_have_text(["1", "3", "5", "6", "7", "8"])
    player.get_by_role("link", name="all of self.voted_for").click()
    expect(player.locator(".lk-list-heading")).to_have_text("History of self.voted_for on n1")


def test_without_a_kernel_every_list_says_what_was_not_saved(page: Page):
    player = open_excerpt(page)
    gap = player.locator(".lk-list-gap")
    player.get_by_role("searchbox").fill("starts")
    expect(player.locator(".lk-list-heading")).to_have_text("0 steps found")
    expect(gap).to_contain_text("Only 2 of the run's 5 steps")

    player.get_by_role("button", name="Why now?").click()
    expect(gap).to_contain_text("depends on steps that were not saved")
    player.get_by_role("button", name="History of self.voted_for").click()
    expect(gap).to_contain_text("recorded for only 1 step of n1")


def test_a_kernel_sends_the_outline_a_history_and_the_last_step_that_was_opened(page: Page):
    player = open_excerpt(page)
    page.evaluate(BRIDGE)
    answer(page, {"type": "outline"}, [1, 2, 3, 4, 5])
    player.get_by_role("button", name="Prints").click()
    expect(player.locator(".lk-step-row samp")).to_have_text([f"in step {n}" for n in (1, 2, 3)])

    player.get_by_role("button", name="History of self.voted_for").click()
    answer(page, {"type": "history", "node": "n1", "attribute": "voted_for"}, [1, 3])
    expect(player.locator(".lk-step-row > i")).to_have_text(["1", "3", "5"])
    expect(player.locator(".lk-list-gap")).to_be_hidden()

    for number in (4, 3, 2):
        page.keyboard.press("ArrowLeft")
        expect_step(player, number)
    answer(page, {"type": "step", "number": 4}, [4])
    answer(page, {"type": "step", "number": 2}, [2])
    expect_step(player, 2)

    player.get_by_role("button", name="Picture").click()
    expect(player.get_by_text("step 2 is not among them")).to_be_visible()
    expect(player.locator(".lk-node").first).to_be_hidden()


def test_a_step_that_was_not_saved_becomes_a_link_when_the_kernel_appears(page: Page):
    document = debugged_run()
    last_step = document["debugger"]["steps"][-1] | {"invocations": []}
    document["debugger"]["steps"] = [last_step]
    player = open_report(page, document)
    links = player.locator(".lk-step-cause > *")
    expect(player.locator(".lk-step-cause")).to_be_visible()
    expect(links).to_have_count(0)
    page.evaluate(BRIDGE)
    expect(links).to_have_count(1)


def test_a_kernels_error_and_its_restart_are_said(page: Page):
    player = open_excerpt(page)
    news = player.locator(".lk-kernel-line")
    page.evaluate(BRIDGE)
    player.get_by_role("button", name="All 5").click()
    answer(page, {"type": "outline"}, [], error="the run comes out differently")
    expect(news).to_contain_text("the run comes out differently")

    player.get_by_role("link", name="Ask again").click()
    expect(news).to_contain_text("Waiting for the kernel")
    page.evaluate("tell({ labkit: 'kernel', isAvailable: false })")
    expect(news).to_contain_text("restarted")
    expect(player.get_by_role("button", name="2 of 5")).to_be_visible()


def test_the_picture_and_the_selected_step_follow_each_other(page: Page):
    player = open_report(page, debugged_run())
    player.get_by_role("button", name="Picture").click()
    player.locator("[data-node=n1]").click()
    inspector = player.locator(".lk-inspector")
    inspector.get_by_role("link", name="'n2'").click()
    player.locator(".lk-step-row[data-step='1']").click()
    expect(inspector).to_contain_text("None")

    player.get_by_role("slider", name="Time").press("End")
    expect(player.locator(".lk-step-row[aria-current=step] > i")).to_have_text("5")
    player.get_by_role("button", name="Code").click()
    expect_step(player, 5)


def test_a_message_leads_to_the_steps_that_send_and_receive_it(page: Page, tmp_path):
    document = debugged_run()
    sending, receiving = document["debugger"]["steps"][3:]
    in_flight = (sending["time"] + receiving["time"]) / 2
    page.goto(Replay(document, at=in_flight).save(tmp_path / "replay.html").as_uri())
    page.get_by_role("button", name="Picture").click()
    click_flight(page)
    expect(page.locator(".lk-inspector")).to_contain_text("Ask")
    assert violations(page, whole=True) == []
    page.get_by_role("button", name="Code").click()
    expect_step(page, 4)

    page.get_by_role("link", name="arrives in step 5").click()
    expect_step(page, 5)
    page.get_by_role("link", name="sent in step 4").click()
    expect_step(page, 4)

    page.keyboard.press("ArrowRight")
    expect_step(page, 5)
    for theme in ("light", "dark"):
        page.emulate_media(color_scheme=theme)
        assert violations(page, whole=True) == []
    page.set_viewport_size({"width": 390, "height": 844})
    page.wait_for_function("document.documentElement.scrollWidth <= 390")


def test_the_list_follows_a_node_searches_and_says_why(page: Page):
    player = open_report(page, debugged_run())
    numbers = player.locator(".lk-step-row > i")
    expect(numbers).to_have_text(["1", "2", "3", "4", "5"])

    player.get_by_label("Follow one node").select_option("n1")
    expect(numbers).to_have_text(["1", "3", "5"])
    player.locator(".lk-step").press("ArrowLeft")
    expect_step(player, 3)

    player.get_by_role("button", name="Why now?").click()
    expect(numbers).to_have_text(["1", "2", "3"])

    player.get_by_role("searchbox").fill("STARTS")
    expect(numbers).to_have_text(["1", "2"])
    page.keyboard.press("Enter")
    expect_step(player, 2)

    page.evaluate("frames[0].postMessage({ labkit: 'show-step', step: 4, view: 'debugger' }, '*')")
    expect_step(player, 4)


def test_a_long_run_has_only_the_rows_around_the_selected_step_on_the_page(page: Page):
    document = debugged_run()
    steps = document["debugger"]["steps"]
    steps += [steps[-1] | {"number": number} for number in range(6, 5001)]
    player = open_report(page, document)
    player.get_by_role("button", name="All 5000").click()
    player.get_by_role("button", name="4900 later steps").click()
    expect_step(player, 101)
    expect(player.locator(".lk-step-row[aria-current=step] > i")).to_have_text("101")
    expect(player.locator(".lk-step-row")).to_have_count(100)


def test_a_long_row_keeps_its_sender_and_cuts_no_number(page: Page):
    document = debugged_run()
    text = f"receives Ask(numbers={list(range(10_000, 10_050))}) from n2"
    document["debugger"]["steps"][-1]["text"] = text
    row = open_report(page, document).locator(".lk-step-row[aria-current=step] > span")
    expect(row).to_have_text("n1 receives Ask(numbers=[10000, 10001, 10002, 10003, …) from n2")


def test_a_view_that_opens_below_the_picture_scrolls_into_sight(page: Page):
    player = open_report(page, debugged_run())
    player.get_by_role("button", name="Picture").click()
    player.get_by_role("button", name="Every variable").click()
    expect(player.locator("[data-view=table]")).to_be_in_viewport(ratio=0.9)


def test_the_table_leaves_the_picture_in_sight(page: Page):
    player = open_report(page, debugged_run())
    player.get_by_role("button", name="Picture").click()
    player.get_by_role("button", name="Every variable").click()
    for part in (".lk-table", ".lk-picture"):
        expect(player.locator(part)).to_be_in_viewport(ratio=0.95)


def test_a_programs_texts_are_never_markup(page: Page):
    document = debugged_run()
    document["debugger"]["steps"][-1] |= {"text": MARKUP, "error": MARKUP}
    player = open_report(page, document)
    for part in (".lk-step > header", ".lk-step-body", ".lk-step-output", ".lk-step-page"):
        expect(player.locator(part)).to_contain_text(MARKUP)
    expect(player.get_by_text("Some output is missing")).to_contain_text(MARKUP)
    expect(player.locator("img")).to_have_count(0)


def test_a_replay_with_a_malformed_debugger_still_plays(page: Page):
    player = open_report(page, debugged_run() | {"debugger": {"steps": [7], "sources": "none"}})
    expect(player.locator(".lk-words")).to_have_text("n1 refuses for good")
    expect(player.locator(".lk-node")).to_have_count(2)
