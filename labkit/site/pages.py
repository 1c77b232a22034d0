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
from html import escape, unescape
from pathlib import Path
from typing import Any
from urllib.parse import quote

from labkit.catalog import Lab, Unit
from labkit.course import sealed, system_model
from labkit.site.execution import COLOUR
from labkit.view.fallback import NOTICE

MEDIA = "_media"  # the site's folder for replays, their player, and figures
IMAGES = {"image/svg+xml": "svg", "image/png": "png"}
_REPLAY = re.compile(r'<iframe sandbox="allow-scripts"([^>]*) srcdoc="([^"]*)"')
_PLAYER = re.compile(r'<script type="text/plain" id="labkit-player">[^<]*</script>')
_FIGURE = re.compile(r'<img class="figure" alt="" src="data:(image/[\w+]+);base64,([^"]*)">')

# by the id of a cell: the addresses of its figures, relative to the site
Figures = dict[str, list[str]]


def workbench_url(path: str) -> str:
    """The address, relative to the site, at which JupyterLite opens this file of the handout."""
    return f"lite/lab/index.html?path={quote(path)}"


def _raw(html: str) -> str:
    """HTML as a block of a page.

    It is not searchable, because an excerpt in the results could reveal an answer.
    """
    return _fenced("{raw} html\n:class: no-search\n", html)


def _fenced(info: str, text: str) -> str:
    fence = "`" * max(3, 1 + max(map(len, re.findall("`+", text)), default=0))
    return f"{fence}{info}\n{text}\n{fence}"


def write_replay(media: Path, page: str, name: str = "") -> str:
    """Write the page of a replay so that it loads the player that all replays share.

    Returns the file's name.
    """

    def shared(found: re.Match[str]) -> str:
        # it puts back what it replaces, for the loader that follows
        player = f"player-{_digest(found[0])}.js"
        script = f'document.currentScript.insertAdjacentHTML("afterend", {json.dumps(found[0])});'
        (media / player).write_text(script, "utf-8")
        return f'<script src="{player}"></script>'

    name = name or f"replay-{_digest(page)}.html"
    (media / name).write_text(_PLAYER.sub(shared, page), "utf-8")
    return name


def _digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:12]


class Page:
    """The page of a unit or a lab.

    `markdown` is its text, and `figures` lists the figures written to `media`.
    """

    def __init__(self, entry: Unit | Lab, notebook: Any, media: Path):
        self.entry = entry
        self._media = media
        self.path = entry.notebook.relative_to(entry.root).as_posix()
        self.figures: Figures = {}
        self._root = posixpath.relpath(".", posixpath.dirname(self.path))
        self._workbench = f"{self._root}/{workbench_url(self.path)}"
        blocks = "\n\n".join(block for cell in notebook.cells for block in self._blocks(cell))
        heading = re.match(r"\s*# +(.+)\n?", blocks)
        self.title = heading[1].strip() if heading else entry.name
        what = "the outputs of one run" if isinstance(entry, Unit) else "the lab's text"
        banner = (
            f'<p class="workbench"><a class="button" href="{self._workbench}">Open in your browser</a> '
            f"<span>This page shows {what}. Open the notebook to run its cells and write code.</span></p>"
        )
        self.markdown = (
            f"# {self.title}\n\n{_raw(banner)}\n\n{blocks[heading.end() if heading else 0 :]}\n"
        )

    def _blocks(self, cell: Any) -> Iterator[str]:
        if cell.cell_type == "markdown":
            yield _with_attachments(cell)
        if cell.cell_type != "code" or not cell.source.strip():
            return
        # its output has the hints and the solution
        if re.search(r"^step\(", cell.source, re.MULTILINE):
            yield _raw(
                f'<p class="task"><a href="{self._workbench}">Solve this task in your browser</a></p>'
            )
            return
        if not cell.metadata.get("jupyter", {}).get("source_hidden"):
            yield _fenced("ipython3", cell.source)
        if len(cell.outputs) == 1 and (
            text := cell.outputs[0].get("data", {}).get("text/markdown")
        ):
            yield text  # as part of the page, its code is highlighted
            return
        html = "".join(map(_html, cell.outputs))
        if isinstance(self.entry, Lab) and re.search(r"^system_model\(", cell.source, re.MULTILINE):
            html = system_model(self.entry.name).html
        if html:
            html = _FIGURE.sub(
                lambda found: self._figure(cell.id, found), _REPLAY.sub(self._replay, html)
            )
            yield _raw(
                f'<div class="cell-output" id="cell-{cell.id}">{html.replace(NOTICE, "")}</div>'
            )

    def _replay(self, found: re.Match[str]) -> str:
        # Not sandboxed: a browser does not share its cache with sandboxed frames, so each would
        # load the player.
        return f'<iframe{found[1]} src="{self._root}/{MEDIA}/{write_replay(self._media, unescape(found[2]))}"'

    def _figure(self, cell: str, found: re.Match[str]) -> str:
        figures = self.figures.setdefault(cell, [])
        name = f"{self.entry.notebook.stem}-{cell}-{len(figures) + 1}.{IMAGES[found[1]]}"
        (self._media / name).write_bytes(base64.b64decode(found[2]))
        figures.append(f"{MEDIA}/{name}")
        return f'<img class="figure" alt="A figure that this cell draws" src="{self._root}/{figures[-1]}">'


def _with_attachments(cell: Any) -> str:
    text: str = cell.source
    for name, bundle in cell.get("attachments", {}).items():
        for kind, data in bundle.items():
            text = text.replace(f"attachment:{name}", f"data:{kind};base64,{''.join(data.split())}")
    return text


def _html(output: Any) -> str:
    data = output.get("data", {})
    if "text/html" in data:
        # it has a preview
        return "" if '"labkit-replay" data-live=' in data["text/html"] else str(data["text/html"])
    for kind in IMAGES:
        if kind in data:
            content = (
                base64.b64encode(data[kind].encode()).decode() if "svg" in kind else data[kind]
            )
            return f'<img class="figure" alt="" src="data:{kind};base64,{content}">'
    if text := data.get("text/markdown") or data.get("text/latex"):
        return sealed.rendered(text)
    if any("widget-view" in kind for kind in data):
        return ""
    text = (
        f"{output.ename}: {output.evalue}"
        if "ename" in output
        else output.get("text") or data.get("text/plain", "")
    )
    return f"<pre>{escape(COLOUR.sub('', text))}</pre>" if text.strip() else ""
