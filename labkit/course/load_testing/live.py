"""`load_test`: a live load test in a notebook, with a button to kill each server."""

from __future__ import annotations

import sys
import threading
import time
from collections.abc import Sequence
from html import escape

from labkit.course.load_testing import service as services
from labkit.course.load_testing.result import LoadResult
from labkit.course.load_testing.runner import BACK, RATE, SECONDS, LoadTest
from labkit.display import Card, bundle
from labkit.errors import LabkitError
from labkit.node import Node
from labkit.view.fallback import NOTICE, Fallback
from labkit.view.kernel import shell

DRAWN = 0.5  # seconds between two pictures
_running: list[LiveLoadTest] = []


def load_test(
    name: str,
    *own: type[Node],
    seconds: float = SECONDS,
    rate: float = RATE,
    kill: Sequence[tuple[str, float]] | None = None,
    back: float = BACK,
) -> LiveLoadTest:
    """Run the service of the lab `name` as real processes under load while its servers are killed.

    It returns at once::

        load_test("my-lab", Server, Clerk).result()     # waits for the end

    own: your classes; by default the reference answer runs. seconds: the duration. rate: requests
    per second. kill: (server id or "leader", seconds from the start) pairs; None for the lab's
    plan, [] to use only the buttons. back: seconds until a killed server restarts. A load test that
    is still running is stopped first. Raises `LabkitError` if the lab has no load test, a class is
    missing, or an argument is invalid.
    """
    if own:
        names = [program.__name__ for program in own]
        service = services.of_cells(name, sys._getframe(1).f_globals, names)
    else:
        service = services.find(name)
    test = LoadTest(service, seconds=seconds, rate=rate, planned_kills=kill, back=back)
    for other in _running:
        other.stop()
    return LiveLoadTest(test)


class LiveLoadTest:
    """A load test that runs in a background thread.

    Its processes end with it, or with the kernel.
    """

    def __init__(self, test: LoadTest):
        self.test = test
        self._stopped = False
        self._found: LoadResult | LabkitError | None = None
        self._show()
        self._thread = threading.Thread(target=self._run, name="labkit-load-test", daemon=True)
        _running.append(self)
        self._thread.start()

    def result(self) -> LoadResult:
        """Wait for the test to end and return its result.

        Raises `LabkitError` if it could not be run.
        """
        self._thread.join()
        if isinstance(self._found, LoadResult):
            return self._found
        raise self._found or LabkitError("the load test was stopped before it started")

    def stop(self) -> None:
        """Stop the test and wait for its processes to end."""
        self._stopped = True
        self._thread.join()

    def __repr__(self) -> str:
        return (
            f"<Load test of {self.test.service.name}: "
            f"{'running' if self._thread.is_alive() else 'over'}>"
        )

    def _show(self) -> None:
        """The picture, and a button for each server."""
        from ipywidgets import HTML, Button, HBox, Layout, VBox

        self._picture = HTML("<em>Starting the processes …</em>")
        self._buttons = {
            id: Button(layout=Layout(width="auto")) for id in self.test.service.load.servers
        }
        for id, button in self._buttons.items():
            button.description = f"kill {id}"
            button.disabled = True
            # the test's thread kills
            button.on_click(lambda _, id=id: self.test.planned_kills.insert(0, (id, 0.0)))
        if shell() is None:
            return  # a plain script, which wants the result alone
        static = (
            f"A load test of {self.test.service.name} was started here. Its method result() "
            "returns the outcome."
        )
        Fallback(
            VBox([HBox([*self._buttons.values()]), self._picture]),
            Card(f"<p>{static}</p>{NOTICE}", static),
        )

    def _run(self) -> None:
        try:
            with self.test as test:
                drawn = 0.0
                while not (test.over or self._stopped):
                    test.step()
                    if test.now > drawn + DRAWN:
                        drawn = test.now
                        self._draw(test)
                    time.sleep(0.02)
                self._found = test.result()
            self._picture.value = bundle(self._found)["text/html"]
        except Exception as error:
            self._found = (
                error
                if isinstance(error, LabkitError)
                else LabkitError(f"{type(error).__name__}: {error}")
            )
            self._picture.value = f"<pre>{escape(str(self._found))}</pre>"
        finally:
            _running.remove(self)
            for button in self._buttons.values():
                button.disabled = True

    def _draw(self, test: LoadTest) -> None:
        self._picture.value = test.result().picture()
        leader = test.leader
        for id, button in self._buttons.items():
            up = test.processes.listens(id)
            button.disabled = not up
            button.description = (
                f"kill {id}, the leader"
                if id == leader
                else f"kill {id}"
                if up
                else f"{id} is down"
            )
            button.tooltip = f"kill -9 {test.processes.pid(id)}"
