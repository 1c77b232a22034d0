"""A course brings captions of its own, and an error in them is reported without stopping the
animation.
"""

import asyncio
from pathlib import Path

import pytest

from labkit import Cluster, Message, Node, on
from labkit.protocols.raft import RaftElection
from labkit.view import Replay
from labkit.view.director import CaptionWarning, story, transcript
from tests.view.story_runs import run
from tests.view.test_live import view_of

DOCS = (Path(__file__).parents[2] / "docs" / "captions.md").read_text(encoding="utf-8")
EXAMPLE = DOCS.split("```python\n")[2].split("```")[0]  # a captions.py
CAPTION = 'Caption(("{} has the token.", step.node), why, [step.node])'


class Holder(Node):
    def start(self):
        self.token = False
        self.after(0.1, setattr, self, "token", True)


def run_cluster(program: type[Node] = Holder) -> Cluster:
    cluster = Cluster(program, size=3, seed=1)
    cluster.run(0.5)
    return cluster


def use_captions(root: Path, monkeypatch: pytest.MonkeyPatch, source: str) -> None:
    """Make a course with one unit and this `captions.py` the current course."""
    folder = root / "notebooks" / "support" / "tokens"
    folder.mkdir(parents=True)
    (folder / "captions.py").write_text(source, encoding="utf-8")
    (root / "course.toml").write_text(
        'title = "Tokens"\n[[units]]\nname = "tokens"\n', encoding="utf-8"
    )
    monkeypatch.setenv("LABKIT_COURSE", str(root))


def test_a_course_can_define_its_own_narrator(tmp_path, monkeypatch):
    assert "n1 has the token." not in transcript(run_cluster().trace)
    use_captions(tmp_path, monkeypatch, EXAMPLE)
    assert "n1 has the token." in transcript(run_cluster().trace)


def test_a_courses_narrator_with_fields_speaks_only_for_programs_with_its_message(
    tmp_path, monkeypatch
):
    class Pass(Message):
        round: int

    class Passing(Holder):
        @on(Pass)
        def take(self, msg, sender):
            pass

    source = EXAMPLE.replace("    def tell", '    fields = {"Pass": ("round",)}\n\n    def tell')
    use_captions(tmp_path, monkeypatch, source)
    assert "n1 has the token." not in transcript(run_cluster().trace)
    cluster = run_cluster(Passing)
    assert "n1 has the token." in transcript(cluster.trace)
    assert "has the token" in str(Replay(cluster, protocol="raft").player_data()["story"])


def test_a_subclass_of_a_stock_narrator_speaks_only_for_its_protocol(tmp_path, monkeypatch):
    source = EXAMPLE.replace("(Narrator)", "(GossipNarrator)")
    source = f"from labkit.protocols.gossip.captions import GossipNarrator\n{source}"
    use_captions(tmp_path, monkeypatch, source)
    trace = run_cluster().trace
    assert "n1 has the token." not in transcript(trace)
    assert "n1 has the token." in transcript(trace, protocol="gossip")


def test_the_narrator_that_needs_more_attributes_takes_precedence():
    text = transcript(run("primary and backup", 1).trace)
    assert "forwards the request to" in text and "executes it:" not in text


@pytest.mark.parametrize(
    ("wrong", "reported"),
    [
        (
            "1 / 0",
            r"tokens/captions.py, line \d+: the narrator TokenNarrator failed at 0.100 s "
            r"with ZeroDivision",
        ),
        ('Caption("It has the token.")', "a phrase is a tuple"),
        ('Caption(("{} has {}.", step.node))', "more placeholders than values"),
        ('Caption(("{} has it.", {step.node}))', "not JSON serializable"),
        ('Caption(("It has it.",), weight=9)', "a weight from"),
    ],
)
def test_a_failing_narrator_is_reported_once_and_default_captions_take_over(
    tmp_path, monkeypatch, wrong, reported
):
    use_captions(tmp_path, monkeypatch, EXAMPLE.replace(CAPTION, wrong))
    with pytest.warns(CaptionWarning, match=reported) as warned:
        text = transcript(run_cluster().trace)
    assert len(warned) == 1 and "n1's “token” is now True." in text


@pytest.mark.parametrize(
    ("source", "reported"),
    [("def tell(:", "captions.py, line 1: SyntaxError")],
)
def test_an_unusable_captions_file_is_reported_and_protocol_narrators_still_work(
    tmp_path, monkeypatch, source, reported
):
    use_captions(tmp_path, monkeypatch, source)
    trace = run_cluster(RaftElection).trace
    with pytest.warns(CaptionWarning, match=reported):
        assert "stands for election." in transcript(trace) and Replay(trace).html()


def test_a_broken_course_file_is_reported(tmp_path, monkeypatch):
    use_captions(tmp_path, monkeypatch, EXAMPLE)
    (tmp_path / "course.toml").write_text("title =")
    with pytest.warns(CaptionWarning, match="course.toml"):
        assert story(run_cluster().trace)["captions"]


@pytest.mark.filterwarnings("ignore::labkit.view.director.CaptionWarning")
def test_the_live_view_sends_the_error_to_the_page(tmp_path, monkeypatch):
    async def advance() -> dict:
        view = view_of(Cluster(Holder, size=3, seed=1))
        view.answer({"type": "advance", "to": 0.4, "have": 0})
        return view.sent[-1]

    use_captions(tmp_path, monkeypatch, EXAMPLE.replace(CAPTION, "1 / 0"))
    (problem,) = asyncio.run(advance())["story"]["problems"]
    assert "ZeroDivisionError" in problem
