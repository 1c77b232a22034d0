"""The picture and the views follow the `drawn` dictionary of a node class."""

from playwright.sync_api import Page, expect

from labkit import Cluster, Node
from labkit.view import Replay
from tests.view.test_drawn import Keeper


def test_label_badge_role_and_log_are_taken_from_the_attributes_that_the_class_names(
    page: Page, tmp_path
):
    cluster = Cluster(Keeper, size=3)
    cluster.run(0.1)
    path = Replay(cluster.trace, at=0.1).save(tmp_path / "run.html")
    page.goto(path.as_uri())
    node = page.locator(".lk-node[data-node=n1]")
    expect(node.locator(".lk-doing")).to_contain_text("epoch 3")
    expect(node).to_have_attribute("data-colour", "blue")
    expect(node.locator(".lk-heads text")).to_have_text(["journal", "1", "2"])
    expect(node.locator(".lk-block text")).to_have_text(["a", "b"])


class Caller(Node):
    drawn = {"label": "next_step"}

    def start(self):
        self.next_step = {"n1": "calls", "n2": "", "n3": "go"}[self.id]


def test_text_inside_a_node_does_not_overflow(page: Page, tmp_path):
    cluster = Cluster(Caller, size=3)
    cluster.run(0.1)
    page.goto(Replay(cluster.trace, at=0.1, views=["cluster"]).save(tmp_path / "run.html").as_uri())
    words = page.locator(".lk-node .lk-doing")
    expect(words).to_have_text(["next step calls", "", "next step go"])
    widths = page.evaluate(
        "() => ['.lk-doing', '.lk-sheet'].map(part => "
        "document.querySelector(`.lk-node[data-node=n1] ${part}`).getBoundingClientRect().width)"
    )
    assert widths[0] < widths[1]
