"""What an error says about a coroutine that is run without `await`, or taken for its result."""

from __future__ import annotations

from types import CoroutineType
from typing import Any

from labkit.engine.data.tracebacks import is_hidden

SECOND_LOOP_ADVICE = (
    "make the method an `async def` and `await` the coroutine, or start it in the background with "
    "`asyncio.create_task`"
)


def not_awaited(coroutine: CoroutineType[Any, Any, Any], meaning: str) -> str:
    """Return the text of an error. `meaning` names what was needed, as in "the receiver"."""
    name = coroutine.__name__
    text = (
        f"{meaning} is a coroutine, because `{name}(...)` was called without `await`. To get its "
        "result, put `await` before that call, in an `async def` method"
    )
    if is_hidden(coroutine.cr_code.co_filename):
        return text
    return (
        f"{text}. If the call is in code that you were given, `{name}` cannot wait: define it with "
        "a plain `def`"
    )
