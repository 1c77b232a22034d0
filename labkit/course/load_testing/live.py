"""`load_test`: a live load test in a notebook, with a button to kill each server."""

from __future__ import annotations

import sys
import threading
import time
from collections.abc import Sequence
from functools import partial
from typing import Any

from labkit.course.load_testing import service as services
from labkit.course.load_testing.result import LoadResult
from labkit.course.load_testing.runner import (
    DEFAULT_RATE,
    DEFAULT_RESTART_DELAY,
    DEFAULT_SECONDS,
    Kill,
    LoadTest,
)
from labkit.display import Card, bundle, markup
from labkit.errors import LabkitError
from labkit.node import Node
from labkit.view.fallback import NOTICE, Fallback
from labkit.view.kernel import shell

REDRAW_INTERVAL = 0.5  # seconds between updates of the chart
POLL_INTERVAL = 0.02  # seconds; a kill or a restart can be late by this much

_running_tests: list[LiveLoadTest] = []


def load_test(
    name: str,
    *own: type[Node],
    seconds: float = DEFAULT_SECONDS,
    rate: float = DEFAULT_RATE,
    kill: Sequence[tuple[str, float]] | None = None,
    back: float = DEFAULT_RESTART_DELAY,
) -> LiveLoadTest:
    """Run a lab's service as real processes under load, while its servers are killed.

    A load test that is still running is stopped first. The function returns at once; to wait for
    the end, write::

        load_test("my-lab", Server, Clerk).result()

    Args:
        name: The lab's name.
        *own: Your classes. By default the reference answer runs.
        seconds: How long requests are sent.
        rate: The number of requests per second.
        kill: The planned kills, as pairs of a server's id (or "leader") and the seconds from the
            start. None uses the lab's plan, and [] leaves the killing to the buttons.
        back: The seconds until a killed server restarts.

    Returns:
        The running test, which has the methods `result` and `stop`.

    Raises:
        LabkitError: The lab has no load test, a class is missing, or an argument is invalid.
    """
    if own:
        names = [program.__name__ for program in own]
        service = services.from_notebook(name, sys._getframe(1).f_globals, names)
    else:
        service = services.find(name)
    test = LoadTest(service, seconds=seconds, rate=rate, planned_kills=kill, back=back)
    for other in _running_tests:
        other.stop()
    return LiveLoadTest(test)


class LiveLoadTest:
    """A load test that runs in a background thread, and shows its progress in the current cell.

    Its processes end with it, or with the kernel.
    """

    def __init__(self, test: LoadTest):
        self.test = test
        self._stop_requested = False
        self._outcome: LoadResult | LabkitError | None = None
        self._create_widgets()
        self._thread = threading.Thread(target=self._run, name="labkit-load-test", daemon=True)
        _running_tests.append(self)
        self._thread.start()

    def result(self) -> LoadResult:
        """Wait for the test to end, and return its result.

        Raises:
            LabkitError: The test could not be run.
        """
        self._thread.join()
        if isinstance(self._outcome, LoadResult):
            return self._outcome
        raise self._outcome or LabkitError("the load test was stopped before it started")

    def stop(self) -> None:
        """Stop the test, and wait for its processes to end."""
        self._stop_requested = True
        self._thread.join()

    def __repr__(self) -> str:
        state = "running" if self._thread.is_alive() else "over"
        return f"<Load test of {self.test.service.name}: {state}>"

    def _create_widgets(self) -> None:
        """Create the chart and a button for each server, and display them in a notebook."""
        from ipywidgets import HTML, Button, HBox, Layout, VBox

        self._chart = HTML("<em>Starting the processes …</em>")
        self._buttons = {}
        for server in self.test.service.load.servers:
            button = Button(
                description=f"kill {server}", disabled=True, layout=Layout(width="auto")
            )
            button.on_click(partial(self._request_kill, server))
            self._buttons[server] = button
        if shell() is None:
            return  # a plain script has nowhere to display them

        text = (
            f"A load test of {self.test.service.name} was started here. Its method result() "
            "returns the outcome."
        )
        html = markup("<p>{{ text }}</p>{{ notice|safe }}", text=text, notice=NOTICE)
        Fallback(VBox([HBox(list(self._buttons.values())), self._chart]), Card(str(html), text))

    def _request_kill(self, server: str, button: Any) -> None:
        # Only the test's thread controls the processes, so give it a kill that is due at once.
        self.test.planned_kills.insert(0, Kill(server, time=0.0))

    def _run(self) -> None:
        try:
            with self.test:
                self._run_to_end()
                self._outcome = self.test.result()
            self._chart.value = bundle(self._outcome)["text/html"]
        except Exception as error:
            if isinstance(error, LabkitError):
                self._outcome = error
            else:
                self._outcome = LabkitError(f"{type(error).__name__}: {error}")
            self._chart.value = str(markup("<pre>{{ error }}</pre>", error=self._outcome))
        finally:
            _running_tests.remove(self)
            for button in self._buttons.values():
                button.disabled = True

    def _run_to_end(self) -> None:
        test = self.test
        last_redraw = 0.0
        while not (test.over or self._stop_requested):
            test.step()
            if test.now > last_redraw + REDRAW_INTERVAL:
                last_redraw = test.now
                self._redraw()
            time.sleep(POLL_INTERVAL)

    def _redraw(self) -> None:
        test = self.test
        self._chart.value = test.result().picture()
        leader = test.leader
        for server, button in self._buttons.items():
            is_up = test.processes.listens(server)
            button.disabled = not is_up
            button.tooltip = f"kill -9 {test.processes.pid(server)}"
            if server == leader:
                button.description = f"kill {server}, the leader"
            elif is_up:
                button.description = f"kill {server}"
            else:
                button.description = f"{server} is down"
