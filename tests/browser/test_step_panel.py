"""The debugger's view of one step, on the recording of a real program."""

from copy import deepcopy
from typing import Any

import pytest
from playwright.sync_api import Locator, Page, expect

from labkit import Message, Node, on
from labkit.explore import SystemModel, explore
from labkit.view import Replay
from tests.harness.axe import violations
from tests.view.debugged_run import MARKUP

Document = dict[str, Any]


class Deposit(Message):
    amounts: list[int]


class Balance(Message):
    total: int


class Bank(Node):
    def start(self):
        self.total = 0
        self.largest = 0
        self.limit = 0
        if self.id == "n1":
            self.after(0.1, self.pay)

    async def pay(self):
        expected = 1200
        receipts = list(range(1000, 1040))
        balance = await self.call("n2", Deposit(amounts=[500, 3, 700]), timeout=None)
        print("paid", len(receipts))
        self.check(balance.total, expected)

    def check(self, total, expected):
        assert total == expected

    @on(Deposit)
    def deposit(self, msg, sender):
        """Add the amounts up."""
        if self.total < self.limit:
            first = "overdrawn"
            second = first
            third = second
            fourth = third
            fifth = fourth
            sixth = fifth
            seventh = sixth
            eighth = seventh
            ninth = eighth
            tenth = ninth
            print(tenth)
        for amount in msg.amounts:
            if amount < 10:
                print("small")
            self.total += amount
        self.remember(max(msg.amounts))
        return Balance(total=self.total)

    def remember(self, amount):
        self.largest = amount
        return "noted"


# The nodes start in steps 1 and 2.
PAYING = 3
DEPOSITING = 4
CHECKING = 5


@pytest.fixture(scope="module")
def recorded() -> Document:
    model = SystemModel(clusters=2, faults=())
    return explore(Bank, model=model, runs=1, workers=1, progress=False).counterexample.picture


@pytest.fixture
def document(recorded: Document) -> Document:
    return deepcopy(recorded)


def step_of(document: Document, number: int) -> Document:
    return document["debugger"]["steps"][number - 1]


def open_step(page: Page, document: Document, number: int) -> Locator:
    page.set_content(f"<!DOCTYPE html>{Replay(document, layout='compact').fragment(still=False)}")
    panel = page.frame_locator("iframe").locator(".lk-step")
    panel.wait_for()
    message = {"labkit": "show-step", "step": number, "view": "debugger"}
    page.evaluate("message => frames[0].postMessage(message, '*')", message)
    expect_step(panel, number)
    return panel


def expect_step(panel: Locator, number: int) -> None:
    expect(panel.locator("> header b").first).to_have_text(f"Step {number}")


def line(panel: Locator, code: str) -> Locator:
    return panel.locator(".lk-statement").filter(has_text=code)


def expect_marked(panel: Locator, code: str) -> None:
    marked = panel.locator(".lk-marked-line")
    expect(marked).to_contain_text(code)
    box = marked.bounding_box()
    window = panel.locator(".lk-step-body").bounding_box()
    assert window["y"] <= box["y"] <= window["y"] + window["height"] - box["height"]


@pytest.mark.parametrize(
    ("attribute", "code"),
    [
        pytest.param("largest", "self.largest = amount", id="written in a helper"),
        pytest.param("total", "self.total += amount", id="written in a loop"),
        pytest.param("limit", "if self.total < self.limit", id="only read"),
        pytest.param("", "return Balance(", id="nothing cited"),
    ],
)
def test_a_step_opens_at_the_line_that_wrote_the_cited_value(page, document, attribute, code):
    fact = {"text": "n2 is wrong", "step": DEPOSITING, "node": "n2", "attribute": attribute}
    document["debugger"]["evidence"] = [fact]
    expect_marked(open_step(page, document, DEPOSITING), code)


def test_a_step_opens_in_the_helper_that_raised(page, document):
    panel = open_step(page, document, CHECKING)
    expect_marked(panel, "assert total == expected")
    expect(panel.locator(".lk-raised")).to_contain_text("total 1203expected 1200")
    expect(panel.locator(".lk-step-output")).to_contain_text("AssertionError")
    expect(panel.locator(".lk-step-output")).to_contain_text("paid 40")


def shown_values(panel: Locator) -> Locator:
    return panel.locator(".lk-call .lk-value-chip:visible")


def test_a_line_shows_what_it_changed_and_what_is_cited_and_the_rest_on_request(page, document):
    fact = {"text": "n2 is wrong", "step": DEPOSITING, "node": "n2", "attribute": "limit"}
    document["debugger"]["evidence"] = [fact]
    panel = open_step(page, document, DEPOSITING)
    at_first = ["limit 0 step 2", "amount = 700", "total 503 → 1203", "largest 0 → 700"]
    expect(shown_values(panel)).to_have_count(len(at_first))
    expect(shown_values(panel)).to_contain_text(at_first)

    condition = line(panel, "if amount < 10")
    condition.locator("code").first.click()
    expect(condition.get_by_text("amount 700")).to_be_visible()
    condition.get_by_role("button", name="Values of line").press("Enter")
    expect(shown_values(panel)).to_have_count(len(at_first))

    page.frame_locator("iframe").get_by_role("button", name="All values").click()
    expect(panel.locator(".lk-other-values[hidden]")).to_have_count(0)
    panel.get_by_role("link", name=f"sent in step {PAYING}").click()
    expect_step(panel, PAYING)
    expect(panel.locator(".lk-other-values[hidden]")).to_have_count(0)


def test_a_loop_opens_at_the_last_round_that_changed_the_state(page, document):
    visits = step_of(document, DEPOSITING)["invocations"][0]["visits"]
    last_addition = [visit for visit in visits if visit["line"] == visits[3]["line"]][-1]
    last_addition["values"] = []
    expect(line(open_step(page, document, DEPOSITING), "for amount")).to_contain_text("round 2 of")


def test_a_loop_shows_one_round_at_a_time(page, document):
    panel = open_step(page, document, DEPOSITING)
    expect(line(panel, "for amount")).to_contain_text("round 3 of 3")
    expect(line(panel, "self.total += amount")).to_contain_text("total 503 → 1203")
    expect(line(panel, "if amount < 10")).to_contain_text("false")

    line(panel, 'print("small")').get_by_role("button", name="ran in round 2").click()
    expect(line(panel, "if amount < 10")).to_contain_text("true")
    expect(line(panel, "self.total += amount")).to_contain_text("total 500 → 503")

    # The arrow has the focus, although the loop was drawn again.
    page.keyboard.press("Enter")
    expect(line(panel, "self.total += amount")).to_contain_text("total 0 → 500")


def test_a_line_that_ran_only_in_an_omitted_round_is_not_said_to_be_skipped(page, document):
    handler = step_of(document, DEPOSITING)["invocations"][0]
    del handler["visits"][4:8]  # the second round
    handler["omitted_visits"] = 4
    panel = open_step(page, document, DEPOSITING)
    expect(line(panel, "for amount")).to_contain_text("round 2 of the 2 recorded (others omitted)")
    expect(line(panel, 'print("small")')).to_contain_text("ran in this step")
    expect(line(panel, 'print("small")')).not_to_contain_text("did not run")


def test_helpers_docstrings_and_long_unused_branches_are_folded(page, document):
    panel = open_step(page, document, DEPOSITING)
    expect(line(panel, "self.remember(")).to_contain_text("remember(…) 'noted'")
    expect(line(panel, "self.remember(").get_by_text("largest 0 → 700")).to_be_visible()
    expect(line(panel, 'first = "overdrawn"')).to_contain_text("did not run")

    for opener, code in [
        ("remember", "self.largest = amount"),
        ('"""…"""', "Add the amounts up"),
        ("5 more lines that did not run", "fifth = fourth"),
    ]:
        expect(line(panel, code)).to_be_hidden()
        panel.get_by_role("button", name=opener, exact=True).click()
        expect(line(panel, code)).to_be_visible()


def test_a_local_leads_across_an_await_to_the_line_that_assigned_it(page, document):
    panel = open_step(page, document, CHECKING)
    resumption = panel.locator(".lk-annotation").filter(
        has_text=f"Resumes here after step {PAYING}"
    )
    resumption.get_by_role("button", name="Values of the local variables").click()
    receipts = resumption.locator(".lk-value-chip").filter(has_text="receipts")
    expect(receipts).not_to_contain_text("1020")
    receipts.get_by_role("button").click()
    expect(receipts).to_contain_text("1020")

    resumption.locator(".lk-value-chip").filter(has_text="expected").get_by_role("link").click()
    expect_step(panel, PAYING)
    expect_marked(panel, "expected = 1200")
    expect(line(panel, "await self.call")).to_contain_text("waits here")


def test_a_value_leads_to_its_writer_and_to_its_history(page, document):
    panel = open_step(page, document, DEPOSITING)
    condition = line(panel, "if self.total < self.limit")
    condition.get_by_role("button", name="Values of line").click()
    condition.get_by_role("button", name="History of self.total").click()
    expect(page.frame_locator("iframe").locator(".lk-list-heading")).to_contain_text("total")

    condition.get_by_role("link").first.press("Enter")
    expect_marked(panel, "self.total = 0")
    expect(panel).to_be_focused()


def test_messages_lead_to_the_steps_that_receive_and_send_them(page, document):
    panel = open_step(page, document, PAYING)
    panel.get_by_role("link", name=f"arrives in step {DEPOSITING}").click()
    expect_step(panel, DEPOSITING)
    panel.get_by_role("link", name=f"sent in step {PAYING}").click()
    expect_step(panel, PAYING)


def test_a_step_that_was_not_saved_is_no_link(page, document):
    del document["debugger"]["steps"][PAYING - 1]
    panel = open_step(page, document, DEPOSITING)
    expect(panel.locator("> header")).to_contain_text(f"sent in step {PAYING}")
    expect(panel.locator("> header").get_by_role("link")).to_have_count(0)


def test_a_boot_recalls_only_the_values_that_read_differently_now(page, document):
    timer = "<Timer stand #1>"
    step_of(document, DEPOSITING).update(kind="boot")
    step_of(document, DEPOSITING)["changes"] += [
        {"name": "self.timer", "attribute": "timer", "before": timer, "after": timer},
        {"name": "self.term", "attribute": "term", "before": "3", "after": "0"},
    ]
    chips = open_step(page, document, DEPOSITING).locator(".lk-write")
    expect(chips.filter(has_text="term")).to_contain_text("before the crash")
    expect(chips.filter(has_text="timer")).not_to_contain_text("before the crash")


def test_what_no_line_shows_is_listed_below_the_code(page, document):
    step = step_of(document, DEPOSITING)
    step["timers"] = ["cancels <Timer retry #2>"]
    step["changes"].append({"name": "self.hidden", "attribute": "hidden", "after": "7"})
    crash = {"kind": "fault", "fault": "crash", "node": "n2", "text": "crashes"}
    step_of(document, DEPOSITING + 1).update(crash, needs=[DEPOSITING])
    panel = open_step(page, document, DEPOSITING)

    effects = panel.locator(".lk-step-effects")
    expect(effects).to_contain_text("cancels <Timer retry #2>")
    expect(effects.locator(".lk-write").filter(has_text="hidden = 7")).to_be_visible()
    expect(effects.locator(".lk-write").filter(has_text="largest")).to_have_count(0)
    expect(panel.locator(".lk-step-output")).to_contain_text("n2 crashes")
    effects.get_by_role("button", name="n2 after this step").click()
    expect(effects.get_by_role("button", name="History of self.largest")).to_be_visible()


@pytest.mark.parametrize(
    ("missing", "notice", "has_lines", "says_nothing_changed"),
    [
        ((), "", True, True),
        (("invocations",), "values beside these lines were not recorded", True, True),
        (("invocations", "lines"), "only hidden code", False, True),
        (("invocations", "lines", "is_traced"), "The code and the values", False, False),
    ],
)
def test_what_was_not_recorded_is_never_shown_as_nothing(
    page, document, missing, notice, has_lines, says_nothing_changed
):
    step = step_of(document, DEPOSITING)
    for field in (*missing, "changes", "sent"):
        del step[field]
    panel = open_step(page, document, DEPOSITING)
    expect(panel.locator(".lk-missing")).to_contain_text([notice] if notice else [])
    expect(line(panel, "if self.total < self.limit")).to_have_count(int(has_lines))
    expect(panel.get_by_text("No attribute changed")).to_have_count(int(says_nothing_changed))


def test_a_step_that_was_recorded_only_in_part_says_so(page, document):
    step_of(document, DEPOSITING)["is_cut"] = True
    panel = open_step(page, document, DEPOSITING)
    expect(panel.locator(".lk-missing")).to_contain_text("A dimmed line may have run")


def test_given_code_is_marked_and_repeated_calls_are_shown_one_at_a_time(page, document):
    step = step_of(document, DEPOSITING)
    handler = step["invocations"][0]
    step["invocations"] = [handler] * 3
    document["debugger"]["sources"][handler["source"]]["is_given"] = True
    panel = open_step(page, document, DEPOSITING)
    expect(panel.locator(".lk-call-head")).to_have_text(["deposit‹call 1 of 3›given code"])
    panel.get_by_role("button", name="Next call").click()
    expect(panel.locator(".lk-call-head")).to_contain_text("call 2 of 3")


def test_a_clients_step_leads_to_the_code_around_it(page, document):
    step_of(document, DEPOSITING)["kind"] = "client"
    panel = open_step(page, document, DEPOSITING)
    expect(panel.get_by_role("link", name=f"Step {CHECKING}: n1 receives")).to_be_visible()
    panel.get_by_role("link", name=f"Step {PAYING}: n1").click()
    expect_step(panel, PAYING)


def with_texts(value: Any, text: str) -> Any:
    """Return a part of a document with a text appended to each of its strings."""
    if isinstance(value, dict):
        return {name: with_texts(item, text) for name, item in value.items()}
    if isinstance(value, list):
        return [with_texts(item, text) for item in value]
    return value + text if isinstance(value, str) else value


def test_a_programs_texts_are_never_markup(page, document):
    document["debugger"] = with_texts(document["debugger"], f" # {MARKUP}")
    panel = open_step(page, document, CHECKING)
    for part in ("> header", ".lk-call-head", ".lk-ran", ".lk-value-chip", ".lk-step-output"):
        expect(panel.locator(part).first).to_contain_text(MARKUP)
    expect(panel.locator("img")).to_have_count(0)


def test_forged_calls_do_not_break_the_panel(page, document):
    step = step_of(document, DEPOSITING)
    handler = step["invocations"][0]
    chain = [handler | {"caller": index, "call_visit": 0} for index in range(100)]
    step["invocations"] = [
        handler | {"caller": 1, "call_visit": 0},
        *chain,
        handler | {"source": 99},
        handler | {"first_line": -5, "last_line": 1e9},
        handler | {"name": 7, "visits": [{"line": 1e9}, {"line": None, "values": [7]}, None]},
        handler | {"arguments": [{}], "visits": [handler["visits"][0] | {"values": [{}]}]},
        "call",
    ]
    step |= {"changes": [{}], "sent": [{}], "state": [{}], "lines": [[], [0, -1]], "error": "x"}
    expect(line(open_step(page, document, DEPOSITING), "return Balance(").first).to_be_visible()


@pytest.mark.parametrize(("width", "theme"), [(1000, "light"), (400, "dark")])
def test_the_panel_is_accessible_and_hides_nothing_beyond_its_edge(
    page, document, tmp_path, width, theme
):
    document["debugger"]["diagram"]["opening"] = DEPOSITING
    page.set_viewport_size({"width": width, "height": 600})
    page.emulate_media(color_scheme=theme)
    page.goto(Replay(document).save(tmp_path / "replay.html").as_uri())
    body = page.locator(".lk-step-body")
    for number in (DEPOSITING, CHECKING):
        expect_step(page.locator(".lk-step"), number)
        while (closed := body.locator("[aria-expanded=false]:visible")).count():
            closed.first.click()
        assert body.evaluate("body => body.scrollWidth - body.clientWidth") == 0
        assert violations(page, whole=True) == []
        page.keyboard.press("ArrowRight")
