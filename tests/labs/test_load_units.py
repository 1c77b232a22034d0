"""The tasks on load balancing and retry storms accept other answers, and explain wrong ones."""

import asyncio

import ipywidgets as widgets
import pytest
import traitlets

from labkit.catalog import import_file
from labkit.course.steps import find_step
from labkit.protocols.load_balancing.nodes.policies import RoundRobin
from tests.harness.suites import COURSE


def observed(
    widget=widgets.FloatSlider, passed=lambda change: change["new"], names="value", **options
):
    """Make a `load_control` whose widget calls `set_load(passed(change))`."""

    def load_control(set_load):
        control = widget(
            **({"min": 0.1, "max": 1.2} | options if "options" not in options else options)
        )
        control.observe(lambda change: set_load(passed(change)), names=names)
        return widgets.HBox([widgets.Label("Load"), control])

    return load_control


def unexpired(waiting, now):
    waiting[:] = [request for request in waiting if request.deadline > now]
    return waiting.pop(0) if waiting else None


def only_the_newest(waiting, now):
    newest = waiting[-1]
    waiting.clear()
    return newest


def judge(step, answer):
    return find_step(step).judged(lambda name: answer)


@pytest.mark.parametrize(
    ("step", "answer"),
    [
        (
            "load control",
            observed(widgets.IntSlider, lambda change: change.new / 100, min=10, max=120),
        ),
        ("load control", observed(widgets.Dropdown, options=[0.5, 0.9, 1.1])),
        (
            "two looks",
            lambda servers, length, random: min(random.choices(servers, k=2), key=length),
        ),
        ("jitter", lambda retry, random: random.uniform(0.5, 1) * min(15, 0.1 * 2**retry)),
        ("jitter", lambda retry, random: random.uniform(0, min(8, 0.2 * 2**retry))),
        ("shed load", lambda waiting, now: waiting.pop()),
    ],
)
def test_another_correct_answer_passes(step, answer):
    assert judge(step, answer)


@pytest.mark.parametrize(
    ("step", "answer", "expected"),
    [
        ("load control", lambda set_load: None, "Return the slider"),
        ("load control", lambda set_load: widgets.FloatSlider(), "set_load was not called"),
        ("load control", observed(passed=lambda change: change), "not a number"),
        ("load control", observed(names=traitlets.All), "not a number"),
        ("load control", observed(passed=lambda change: 0.5), "Wherever the slider is"),
        ("load control", observed(max=1.0), "must reach 0.5 and 1.1"),
        ("load control", observed(max=120), "A load of 90% is 0.9"),
        (
            "two looks",
            lambda servers, length, random: min(servers, key=length),
            "you asked 100 servers",
        ),
        (
            "two looks",
            lambda servers, length, random: min(servers[:2], key=length),
            "Only 2 of the 100",
        ),
        (
            "two looks",
            lambda servers, length, random: min(random.sample(servers, 2)),
            "without asking",
        ),
        (
            "two looks",
            lambda servers, length, random: max(random.sample(servers, 2), key=length),
            "had seen one of",
        ),
        ("jitter", lambda retry, random: min(10, 0.1 * 2**retry), "equally long"),
        ("jitter", lambda retry, random: random.uniform(0, 2), "Do the pauses grow enough"),
        ("jitter", lambda retry, random: random.uniform(0, 10), "Are the first pauses short"),
        (
            "jitter",
            lambda retry, random: random.uniform(0, 0.5 * 2**retry),
            "How long can a pause get",
        ),
        ("shed load", unexpired, "finish after their deadlines"),
        ("shed load", only_the_newest, "there is time for everybody"),
        ("shed load", lambda waiting, now: waiting[0], "Remove it"),
    ],
)
def test_a_wrong_answer_is_told_why(step, answer, expected):
    with pytest.raises(AssertionError, match=expected):
        judge(step, answer)


def test_the_reported_goodput_does_not_exceed_the_capacity():
    assert "the goodput is 10.0 requests a second" in judge(
        "shed load", lambda waiting, now: waiting.pop()
    )


def test_the_live_shop_follows_its_control():
    async def orders_in_a_minute(load):
        (unit,) = (unit for unit in COURSE.units if unit.name == "spreading-the-load")
        cluster, set_load = import_file(unit, "live").live_shop(RoundRobin)
        await asyncio.to_thread(set_load, load)
        cluster.run(60.0)
        return cluster.nodes["crowd"].asked

    assert asyncio.run(orders_in_a_minute(1.25)) == pytest.approx(600, rel=0.15)
