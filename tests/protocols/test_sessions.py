"""The replicated store applies each command once, whatever its serial number and values."""

import pytest

from labkit.protocols.sessions import Append, Done, execute, execute_once


def test_a_command_with_serial_number_zero_is_applied_once() -> None:
    store: dict = {}
    sessions: dict = {}
    for _ in range(2):
        assert execute_once(store, sessions, "c1", Append(key="x", value="a", serial=0)) == Done()
    assert store == {"x": ["a"]}


@pytest.mark.parametrize("value", [0, "", 5, "ab"])
def test_appending_to_a_value_that_is_not_a_list_keeps_it_as_the_first_element(
    value: str | int,
) -> None:
    store = {"x": value}
    assert execute(store, Append(key="x", value="c")) == Done()
    assert store == {"x": [value, "c"]}
