"""`view()` in a script: it opens the browser on a terminal, and nowhere else."""

import os
import signal
import socket
import stat
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import IO, NamedTuple
from urllib.parse import urlsplit

import pytest
import requests
from playwright.sync_api import Page, expect

pty = pytest.importorskip("pty")
pytestmark = pytest.mark.usefixtures("subprocesses")

TIMEOUT = 60
PROGRAM = """
from labkit import Cluster
from labkit.protocols.raft import Raft

def watch():
    cluster = Cluster(Raft, size=3, seed=1)
    cluster.view()
    print("n2 is", "up" if cluster.up("n2") else "down")
"""
FILES = {
    "program.py": PROGRAM,
    "script.py": f"{PROGRAM}\nwatch()",
    # On a busy computer, a reload may take longer than a script usually waits.
    "patient.py": f"from labkit.view import browser\nbrowser.RELOAD_SECONDS = 10{PROGRAM}\nwatch()",
    "test_it.py": "import program\nprogram.watch()\ndef test_it(): program.watch()",
    "browser": '#!/bin/sh\necho "The browser gets $@"',
}


class Script(NamedTuple):
    process: subprocess.Popen[bytes]
    terminal: IO[str]

    def lines_with(self, *texts: str) -> list[str]:
        """Read until each text has appeared, in any order, and return its line."""
        lines: dict[str, str] = {}
        while len(lines) < len(texts):
            line = self.terminal.readline().strip()
            lines |= {text: line for text in texts if text in line}
        return [lines[text] for text in texts]

    def opening(self) -> tuple[str, str]:
        """Return the address of the view, and the one that the browser was given."""
        printed, opened = self.lines_with("Watch it at", "The browser gets")
        return printed.split()[-1], opened.split()[-1]


@pytest.fixture
def python(tmp_path: Path) -> Iterator[Callable[..., Script]]:
    """Starts Python on a terminal, as if no test had started it."""
    for name, text in FILES.items():
        (tmp_path / name).write_text(text)
    (tmp_path / "browser").chmod(0o700)
    environment = {name: value for name, value in os.environ.items() if "PYTEST" not in name}
    environment["BROWSER"] = str(tmp_path / "browser")

    def start(*arguments: str, **streams: int) -> Script:
        our_end, its_end = pty.openpty()
        streams = dict.fromkeys(["stdin", "stdout", "stderr"], its_end) | streams
        command = [sys.executable, *arguments]
        process = subprocess.Popen(command, cwd=tmp_path, env=environment, **streams)
        os.close(its_end)
        cleanup.enter_context(process)
        cleanup.callback(process.kill)
        return Script(process, cleanup.enter_context(os.fdopen(our_end)))

    with ExitStack() as cleanup:
        yield start


def test_a_click_crashes_a_node_and_the_script_goes_on_once_the_page_is_closed(python, page: Page):
    script = python("patient.py")
    _, file_address = script.opening()
    page.goto(file_address, wait_until="commit")
    node = page.locator('.lk-node[data-node="n2"]')
    node.click()
    page.get_by_role("button", name="Crash", exact=True).click()
    expect(node).to_contain_text("crashed")

    page.reload()
    page.click(".lk-play")
    expect(node).to_contain_text("crashed")
    page.close()
    assert script.lines_with("n2 is") == ["n2 is down"]
    assert script.process.wait(TIMEOUT) == 0


def test_after_ctrl_c_the_script_goes_on_and_the_page_says_so(python, page: Page):
    script = python("script.py")
    address, _ = script.opening()
    page.goto(address)
    expect(page.locator(".lk-play")).to_be_visible()
    script.process.send_signal(signal.SIGINT)
    expect(page.locator(".labkit-connection")).to_contain_text("run your script again")
    assert script.lines_with("n2 is") == ["n2 is up"]
    assert script.process.wait(TIMEOUT) == 0


def test_only_the_user_can_find_the_view(python):
    script = python("script.py")
    address, file_address = script.opening()
    parts = urlsplit(address)
    file = Path(urlsplit(file_address).path)
    assert parts.path[1:] not in file_address and address in file.read_text()
    assert stat.S_IMODE(file.parent.stat().st_mode) == 0o700

    for path in ("/", "/socket", parts.path[:-1]):
        assert requests.get(f"http://{parts.netloc}{path}", timeout=TIMEOUT).status_code == 404
    with pytest.raises(OSError):  # A server on all interfaces would answer here.
        socket.create_connection(("127.0.0.2", parts.port), timeout=1)

    script.process.send_signal(signal.SIGINT)
    assert script.process.wait(TIMEOUT) == 0 and not file.exists()


@pytest.mark.parametrize(
    "arguments",
    [
        ["-c", "import script"],
        ["-m", "pytest", "-s", "-p", "no:cacheprovider", "test_it.py"],
        ["-c", "import asyncio, program\nasync def main(): program.watch()\nasyncio.run(main())"],
        ["-c", "import threading, program; threading.Thread(target=program.watch).start()"],
        ["-m", "labkit", "node", "script.py:Raft", "--id", "n1", "--listen", "127.0.0.1:0"],
    ],
    ids=["import", "pytest", "event loop", "thread", "labkit node"],
)
def test_nothing_waits_unless_the_script_itself_calls(python, arguments: list[str]):
    script = python(*arguments)
    assert "3 nodes at" in script.lines_with(" at ")[0]
    assert script.lines_with("n2 is") == ["n2 is up"]


@pytest.mark.parametrize("stream", ["stdin", "stdout"])
def test_in_a_pipe_it_says_how_to_get_the_picture(python, stream: str):
    script = python("script.py", **{stream: subprocess.PIPE})
    assert script.process.wait(TIMEOUT) == 0
    assert script.lines_with("run this script in a terminal")
