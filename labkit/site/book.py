"""Writes the sources of the book, and has Sphinx render them.

A page has the same path as its file in the course.
"""

from __future__ import annotations

import posixpath
import re
import shutil
import sys
from collections.abc import Mapping, Sequence
from html import escape
from pathlib import Path
from typing import Any

import jinja2
import nbformat

from labkit import Cluster
from labkit.authoring.labs import load
from labkit.catalog import Course, CourseError, Lab, Unit, stock_folder
from labkit.course.release import START
from labkit.protocols.raft.nodes.log import RaftLog
from labkit.protocols.sessions import Put
from labkit.site import api, tools
from labkit.site.pages import MEDIA, Figures, Page, workbench_url, write_replay
from labkit.view import Replay

HERE = Path(__file__).parent
GUIDES = "docs/index.md"
SYLLABUS = "notebooks/index.md"
FILM_START = 0.18  # virtual seconds


def film() -> Cluster:
    """The run on the landing page: n3 is elected, x = 7 is committed, and n3 crashes."""
    cluster = Cluster(RaftLog, size=5, seed=6, title="Raft")
    cluster.run(0.35)
    leader = next(id for id, node in cluster.nodes.items() if vars(node)["role"] == "leader")
    cluster.client("c1").call(leader, Put(key="x", value=7, serial=1))
    cluster.run(0.08)
    cluster.crash(leader)
    cluster.run(0.15)
    return cluster


def write_sources(
    handout: Course, entries: Sequence[Unit | Lab], executed: Mapping[Path, Any], sources: Path
) -> dict[Path, Figures]:
    """Write the book's sources to a new folder, and return the figures of each notebook.

    entries: the units and labs to include. executed: the notebooks that have outputs, by path.
    Raises `CourseError` if the course has a file where the book needs one of its own.
    """
    shutil.copytree(stock_folder() / "docs", sources / "docs")
    shutil.copytree(handout.root, sources, dirs_exist_ok=True, ignore=shutil.ignore_patterns(".*"))
    texts = sorted(path.relative_to(sources).as_posix() for path in sources.rglob("*.md"))
    media = sources / "_extra" / MEDIA
    media.mkdir(parents=True)
    pages = [
        Page(
            entry,
            executed.get(entry.notebook) or nbformat.read(entry.notebook, as_version=4),
            media,
        )
        for entry in sorted(
            entries, key=lambda one: (one.number, 0) if isinstance(one, Unit) else (one.unit, 1)
        )
    ]
    _write_film(media)
    generated = {
        page.path.removesuffix("ipynb") + "md": page.markdown for page in pages
    } | api.pages()
    generated |= _front_pages(
        handout, pages, sections((sources / GUIDES).read_text("utf-8"), texts)
    )
    for name, text in generated.items():
        if (sources / name).exists():
            raise CourseError(
                f"the course has a file {name}, but the book generates that page. Rename the file."
            )
        (sources / name).parent.mkdir(parents=True, exist_ok=True)
        (sources / name).write_text(text, "utf-8")
    return {page.entry.notebook: page.figures for page in pages if page.figures}


def sections(index: str, pages: Sequence[str]) -> dict[str, list[str]]:
    """The paths of Markdown pages by the heading under which the text `index` lists them; the rest
    under "More".
    """
    left = [page for page in pages if page != GUIDES]
    found: dict[str, list[str]] = {}
    for section in re.split(r"^## +", index, flags=re.MULTILINE)[1:]:
        for link in re.findall(r"^[-*] +\[.*?\]\(([^)#]+)\)", section, re.MULTILINE):
            if (page := posixpath.normpath(f"docs/{link}")) in left:
                left.remove(page)
                found.setdefault(section.partition("\n")[0].strip(), []).append(page)
    return found | ({"More": found.get("More", []) + left} if left else {})


def _write_film(media: Path) -> None:
    page = Replay(film().trace, at=FILM_START, layout="minimal").html(still=False)
    autoplay = '<script type="module" src="../_static/autoplay.js"></script></head>'
    write_replay(media, page.replace("</head>", autoplay), "film.html")


def _front_pages(
    course: Course, pages: Sequence[Page], guides: dict[str, list[str]]
) -> dict[str, str]:
    templates = jinja2.Environment(
        loader=jinja2.FileSystemLoader(HERE / "templates"),
        trim_blocks=True,
        undefined=jinja2.StrictUndefined,
    )
    labs = [page.entry for page in pages if isinstance(page.entry, Lab)]
    guides.setdefault("Reference", []).append(api.INDEX)
    context = {
        "course": course,
        "pages": pages,
        "guides": guides,
        "url": workbench_url,
        "start": START,
        "points": {lab: lab.points or load(lab.name).max for lab in labs},
        "units": {page.entry.number: page for page in pages if isinstance(page.entry, Unit)},
    }
    names = {"index.md": "landing.md.jinja", SYLLABUS: "syllabus.md.jinja"}
    return {
        name: templates.get_template(template).render(context) for name, template in names.items()
    }


def render(sources: Path, target: Path, title: str) -> None:
    """Render the book to HTML. Raises `CourseError` with Sphinx's warnings, if there are any."""
    options = (
        "-q",
        "-W",
        "--keep-going",
        "--no-color",
        "-c",
        HERE / "theme",
        "-d",
        sources.with_name("doctrees"),
    )
    titles = ("-D", f"project={title}", "-D", f"html_title={escape(title)}")
    extra = ("-D", f"html_extra_path={sources / '_extra'}")
    tools.run(
        "build the book",
        sys.executable,
        "-m",
        "sphinx",
        *options,
        *titles,
        *extra,
        ".",
        target,
        folder=sources,
    )
