"""Turns a learner's notebook into a Markdown page of the book.

Replays and figures become files of their own.
"""

from __future__ import annotations

import base64
import hashlib
import json
import posixpath
import re
from collections.abc import Iterator
from html import unescape
from pathlib import Path
from typing import Any
from urllib.parse import quote

from labkit.catalog import Lab, Unit
from labkit.course import system_model
from labkit.course.files import sealed
from labkit.display import markup
from labkit.site.execution import ANSI_COLOUR
from labkit.view import assets, shared_player
from labkit.view.fallback import NOTICE

MEDIA = "_media"  # the site's folder for replays, their player, and figures
IMAGE_SUFFIXES = {"image/svg+xml": "svg", "image/png": "png"}

_REPLAY = re.compile(
    r'<iframe sandbox="allow-scripts"(?P<attributes>[^>]*) srcdoc="(?P<page>[^"]*)"'
)
_PLAYER = re.compile(r'<script type="text/plain" id="labkit-player">[^<]*</script>')
_FIGURE = re.compile(
    r'<img class="figure" alt="" src="data:(?P<type>image/[\w+]+);base64,(?P<data>[^"]*)">'
)

# The addresses of each cell's figures, relative to the site, by the cell's id.
Figures = dict[str, list[str]]


def workbench_url(path: str) -> str:
    """Return the address, relative to the site, at which JupyterLite opens a handout's file."""
    return f"lite/lab/index.html?path={quote(path)}"


def _raw_block(html: str) -> str:
    """Return HTML as a block of a page.

    It is not searchable, because an excerpt in the results could reveal an answer.
    """
    return _fenced_block("{raw} html\n:class: no-search\n", html)


def _fenced_block(info: str, text: str) -> str:
    """Return a block of Markdown whose fence is longer than any run of backticks in it."""
    longest_run = max(map(len, re.findall("`+", text)), default=0)
    fence = "`" * max(3, longest_run + 1)
    return f"{fence}{info}\n{text}\n{fence}"


def write_replay(media: Path, page: str, name: str = "") -> str:
    """Write the page of a replay so that it loads the player that all replays share.

    Returns the file's name.
    """

    def extract_player(element: re.Match[str]) -> str:
        # The shared script puts the element back, where the page's loader expects it.
        html = element[0].replace("></", f">{assets.packed_player()}</")  # empty in a notebook
        player = f"player-{_digest(html)}.js"
        script = f'document.currentScript.insertAdjacentHTML("afterend", {json.dumps(html)});'
        (media / player).write_text(script, "utf-8")
        return f'<script src="{player}"></script>'

    name = name or f"replay-{_digest(page)}.html"
    (media / name).write_text(_PLAYER.sub(extract_player, page), "utf-8")
    return name


def _digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:12]


class Page:
    """The page of a unit or a lab. Creating it writes its replays and figures to `media`.

    Attributes:
        entry: The unit or lab.
        path: The path of its notebook in the course.
        title: Its first heading.
        markdown: The text of the page.
        figures: The figures that were written.
    """

    def __init__(self, entry: Unit | Lab, notebook: Any, media: Path):
        self.entry = entry
        self.path = entry.notebook.relative_to(entry.root).as_posix()
        self.figures: Figures = {}
        self._media = media
        self._root_url = posixpath.relpath(".", posixpath.dirname(self.path))
        self._workbench_url = f"{self._root_url}/{workbench_url(self.path)}"

        body = "\n\n".join(block for cell in notebook.cells for block in self._blocks(cell))
        self.title = entry.name
        if heading := re.match(r"\s*# +(.+)\n?", body):
            self.title = heading[1].strip()
            body = body[heading.end() :]
        self.markdown = f"# {self.title}\n\n{self._banner()}\n\n{body}\n"

    def _banner(self) -> str:
        contents = "the outputs of one run" if isinstance(self.entry, Unit) else "the lab's text"
        button = f'<a class="button" href="{self._workbench_url}">Open in your browser</a>'
        note = f"This page shows {contents}. Open the notebook to run its cells and write code."
        return _raw_block(f'<p class="workbench">{button} <span>{note}</span></p>')

    def _blocks(self, cell: Any) -> Iterator[str]:
        if cell.cell_type == "markdown":
            yield _with_attachments(cell)
        if cell.cell_type != "code" or not cell.source.strip():
            return
        if _cell_calls("step", cell):
            # The output of a task holds its hints and its solution, so the page only links to it.
            yield self._workbench_link("Solve this task in your browser")
            return

        if not cell.metadata.get("jupyter", {}).get("source_hidden"):
            yield _fenced_block("ipython3", cell.source)
        if output := self._output_block(cell):
            yield output
        if _cell_calls("challenge", cell):
            yield self._workbench_link("Make your own moves in your browser")

    def _workbench_link(self, text: str) -> str:
        return _raw_block(f'<p class="task"><a href="{self._workbench_url}">{text}</a></p>')

    def _output_block(self, cell: Any) -> str:
        if len(cell.outputs) == 1:
            markdown = cell.outputs[0].get("data", {}).get("text/markdown")
            if markdown:
                return str(markdown)  # left as Markdown, so that Sphinx highlights its code

        if isinstance(self.entry, Lab) and _cell_calls("system_model", cell):
            html = str(system_model(self.entry.name).html)  # a lab has no saved outputs
        else:
            html = "".join(map(_output_html, cell.outputs))
        if not html:
            return ""
        html = _REPLAY.sub(self._extract_replay, html)
        html = _FIGURE.sub(lambda image: self._extract_figure(cell.id, image), html)
        html = html.replace(NOTICE, "")
        return _raw_block(f'<div class="cell-output" id="cell-{cell.id}">{html}</div>')

    def _extract_replay(self, frame: re.Match[str]) -> str:
        # The new frame is not sandboxed. A browser does not share its cache with sandboxed frames,
        # so each would download the player again.
        name = write_replay(self._media, unescape(frame["page"]))
        return f'<iframe{frame["attributes"]} src="{self._root_url}/{MEDIA}/{name}"'

    def _extract_figure(self, cell_id: str, image: re.Match[str]) -> str:
        figures = self.figures.setdefault(cell_id, [])
        suffix = IMAGE_SUFFIXES[image["type"]]
        name = f"{self.entry.notebook.stem}-{cell_id}-{len(figures) + 1}.{suffix}"
        (self._media / name).write_bytes(base64.b64decode(image["data"]))
        figures.append(f"{MEDIA}/{name}")
        address = f"{self._root_url}/{MEDIA}/{name}"
        return f'<img class="figure" alt="A figure that this cell draws" src="{address}">'


def _cell_calls(function: str, cell: Any) -> bool:
    return re.search(rf"^{function}\(", cell.source, re.MULTILINE) is not None


def _with_attachments(cell: Any) -> str:
    """Return the text of a Markdown cell, with its attached images inlined."""
    text: str = cell.source
    for name, bundle in cell.get("attachments", {}).items():
        for kind, data in bundle.items():
            text = text.replace(f"attachment:{name}", f"data:{kind};base64,{''.join(data.split())}")
    return text


def _output_html(output: Any) -> str:
    """Return one output of a cell as HTML, or "" if it has nothing to show without a kernel."""
    data = output.get("data", {})
    if shared_player.holds_player(output):
        return ""  # The site has a file for that.
    if "text/html" in data:
        # A live view's placeholder is dropped, because the view itself was saved as a recording.
        is_placeholder = '"labkit-replay" data-live=' in data["text/html"]
        return "" if is_placeholder else str(data["text/html"])

    for kind in IMAGE_SUFFIXES:
        if kind in data:
            content = data[kind]
            if kind == "image/svg+xml":  # notebooks store SVG as text, and PNG as base64
                content = base64.b64encode(content.encode()).decode()
            return f'<img class="figure" alt="" src="data:{kind};base64,{content}">'

    if markdown := data.get("text/markdown") or data.get("text/latex"):
        return sealed.rendered(markdown)
    if any("widget-view" in kind for kind in data):
        return ""

    if "ename" in output:
        text = f"{output.ename}: {output.evalue}"
    else:
        text = output.get("text") or data.get("text/plain", "")
    if not text.strip():
        return ""
    return str(markup("<pre>{{ text }}</pre>", text=ANSI_COLOUR.sub("", text)))
