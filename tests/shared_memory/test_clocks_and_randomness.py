"""A model-checked program is refused the clocks and random numbers that a search cannot vary."""

import contextlib
import logging
import random
import time
import uuid
from datetime import datetime

import pytest

from labkit import Cluster
from labkit.shared_memory import Process, play, search
from labkit.shared_memory.process import LocalState, Probe

REFUSAL = "cannot read a clock or draw random numbers"


def calling(function):
    class Caller(Process):
        async def run(self):
            await self.step()
            function()

    return Caller


@pytest.mark.parametrize(
    "function",
    [time.monotonic, datetime.now, random.random, uuid.uuid4, lambda: random.choice("ab")],
)
def test_a_clock_or_a_random_number_fails_the_process(function):
    (state,) = play(calling(function), 1, [0]).locals
    assert REFUSAL in state.error
    function()  # It works again outside the program.


@pytest.mark.parametrize("takes_another_step", [False, True])
@pytest.mark.parametrize("action", [lambda _: time.monotonic(), lambda process: process.random])
def test_catching_the_refusal_does_not_hide_it_from_a_search(action, takes_another_step):
    class Careful(Process):
        async def run(self):
            await self.step()
            with contextlib.suppress(BaseException):
                action(self)
            if takes_another_step:
                await self.step()

    assert "program with shared memory" in search(Careful, 1).counterexample.violation.message


def test_a_program_that_answers_probes_in_a_node_is_refused_too():
    cluster = Cluster(calling(lambda: random.choice("ab")), size=1)
    probe = Probe(me=0, n=1, input=None, rounds=1, results=[[None]], mode="exact")
    (fields,) = cluster.client("c1").call("n1", probe).locals
    assert REFUSAL in LocalState(*fields).error


def test_a_program_may_log(caplog):
    (state,) = play(calling(lambda: logging.warning("here")), 1, [0]).locals
    assert not state.error
    assert caplog.messages[-1] == "here"
