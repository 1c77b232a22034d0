"""A program without a narrator, watched in JupyterLab on a laptop's screen."""

from playwright.sync_api import expect

CELLS = [
    "from tests.view.first_programs import Order, saga",
    "saga().view(requests=[Order('a large order', 500)])",
]

# Lists each label once, and each caption that was shown together with a label.
WATCH = """view => {
  window.seen = { labels: new Map(), captions: new Set() };
  const look = () => {
    for (const label of view.querySelectorAll(".lk-label")) {
      seen.labels.set(`${label.dataset.seq} ${label.textContent}`, label.textContent);
      seen.captions.add(view.querySelector(".lk-headline").innerText.trim());
    }
    requestAnimationFrame(look);
  };
  look();
}"""


def test_every_message_of_a_saga_keeps_one_name_and_the_caption_follows(lab):
    page = lab.open(lab.write("saga.ipynb", *CELLS), width=1366, height=650)
    lab.run_all(page)
    lab.wait_idle(page)
    view = page.locator(".labkit-live .labkit-view")
    view.evaluate(WATCH)
    view.get_by_role("button", name="Order (a large order, 500)").click()
    expect(view.locator(".lk-reply")).to_have_attribute("data-state", "answered", timeout=60_000)

    assert page.evaluate("[...seen.labels.values()]") == [
        "Order (a large order, 500)",
        "Do (a large order, 500)",
        "Result (ok=True)",
        "Do (a large order, 500)",
        "Result (ok=False)",
        "Undo (a large order)",
        "Result (ok=True)",
        "Result (ok=False)",
    ]
    captions = page.evaluate("[...seen.captions]")
    # The orchestrator does not change in this step, so the director has no caption for it.
    assert "orchestrator sends Do (a large order, 500) to payment." in captions
    assert not any("time passes" in caption for caption in captions)
