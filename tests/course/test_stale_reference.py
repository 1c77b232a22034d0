"""A reference answer that fails its own exercise passes nobody, and fails nobody."""

from dataclasses import replace

import pytest

from labkit import Cluster, Node
from labkit.authoring.control import solution
from labkit.authoring.exercise import Part
from labkit.errors import LabkitError
from tests.protocols.tried import answers


class Silent(Node):
    """It never elects anybody."""

    def start(self):
        self.role, self.term = "follower", 0


def test_nobody_is_judged_by_a_reference_answer_that_fails_too() -> None:
    tried = answers("raft-election")
    part = tried.part("quiet")
    assert isinstance(part, Part)
    with pytest.raises(LabkitError, match="reference answer fails too, in 2 of 2 runs"):
        part.judge(tried.build("class Raft(Node): pass"), [1, 2], ["Raft"], 0, {"Raft": Silent})


def test_an_error_in_the_scenario_is_held_only_against_a_program_that_causes_it() -> None:
    def drive(cluster: Cluster) -> None:
        cluster.advance(1.0)
        if cluster.seed == 2 or not hasattr(cluster.nodes["n1"], "role"):
            raise ValueError("not in list")

    tried, right = answers("raft-election"), solution("raft-election")
    part, build = replace(tried.part("quiet"), drive=drive, properties=()), tried.build(tried.solution)
    assert part.judge(build, range(4), ["Raft"], 0, right).passed
    with pytest.raises(LabkitError, match="reference answer fails too, in 1 of 1 runs"):
        part.judge(build, [2], ["Raft"], 0, right)
    with pytest.raises(ValueError, match="not in list"):
        part.judge(tried.build("class Raft(Node): pass"), range(4), ["Raft"], 0, right)
