"""Resolves and checks the links of the rendered book.

Pages link to the course's files, such as `../docs/glossary.md#node`. That happens in Markdown, in
raw HTML and in outputs alike, so the links are resolved once, in the finished HTML.
"""

from __future__ import annotations

import posixpath
import re
import shutil
from functools import partial
from html import escape, unescape
from pathlib import Path, PurePosixPath
from urllib.parse import quote, unquote, urlsplit

from labkit.catalog import CourseError, stock_folder
from labkit.catalog.stock import library_files
from labkit.course.release import START
from labkit.site.book import SYLLABUS

_LINK = re.compile(
    r"""(<(a|img|iframe|script|link|source|video|audio)\b[^<>]*?\s)(href|src|srcset)=(["'])(.*?)\4"""
)
_ANCHOR = re.compile(r"""<\w[^<>]*?\s(?:id|name)=["']([^"']*)""")


def resolve(site: Path, sources: Path, course: Path) -> None:
    """Point the links of the book in `site` to its pages, and copy other linked files there from
    `sources`.

    A link to a file that the folder `course` has, but does not publish, becomes plain text. Raises
    `CourseError`, listing every dead link and everything that a page would load from another host.
    """
    files = [
        path for path in sorted(site.rglob("*.html")) if not path.is_relative_to(site / "lite")
    ]
    pages = {path.relative_to(site).as_posix(): path.read_text("utf-8") for path in files}
    resolver = _Resolver(
        site, sources, course, {name: set(_ANCHOR.findall(text)) for name, text in pages.items()}
    )
    for name, text in pages.items():
        (site / name).write_text(_LINK.sub(partial(resolver.rewrite, name), text), "utf-8")
    if resolver.problems:
        raise CourseError(
            "\n".join(["the book has bad links. Correct them in the source:", *resolver.problems])
        )


class _Resolver:
    def __init__(self, site: Path, sources: Path, course: Path, anchors: dict[str, set[str]]):
        self._site = site
        self._sources = sources
        self._course = course
        self._anchors = anchors
        self._library = library_files()
        self.problems: dict[str, None] = {}

    def rewrite(self, page: str, link: re.Match[str]) -> str:
        start, tag, attribute, _, address = link.groups()
        try:
            target = self._target(page, unescape(address), loaded=tag != "a")
        except ValueError as error:
            self.problems[f"{page.removesuffix('.html')}: {address} {error}"] = None
            return link[0]
        return (
            f'{start}title="Not on this site"'
            if target is None
            else f'{start}{attribute}="{escape(target)}"'
        )

    def _target(self, page: str, address: str, loaded: bool) -> str | None:
        """The address in the site; None if it is not published.

        Raises ValueError, saying what is wrong.
        """
        url = urlsplit(address)
        folder = posixpath.dirname(page)
        if url.scheme or url.netloc:
            if loaded and url.scheme != "data":
                raise ValueError("would be loaded from another host; copy the file into the course")
            return address
        if url.path.startswith("/"):
            raise ValueError("would break under a path prefix; make it relative")
        path = posixpath.normpath(posixpath.join(folder, unquote(url.path))) if url.path else page
        found = self._page(path)
        if found is None:
            if self._publish(path):
                return address
            if loaded or not self._is_withheld(page, path):
                raise ValueError("leads to no file" + " that is handed out" * loaded)
            return None
        anchor = unquote(url.fragment)
        anchors = self._anchors[found]
        # Jupyter keeps capitals
        if anchor and anchor not in anchors and (anchor := anchor.lower()) not in anchors:
            raise ValueError("leads to no heading or anchor")
        return url._replace(
            path=url.path and quote(posixpath.relpath(found, folder or ".")), fragment=anchor
        ).geturl()

    def _page(self, path: str) -> str | None:
        names = (
            re.sub(r"\.(md|ipynb)$", ".html", one)
            for one in (path, SYLLABUS if path == START else path)
        )
        return next((name for name in names if name in self._anchors), None)

    def _publish(self, path: str) -> bool:
        """Whether the site has this file.

        One that is handed out, or belongs to the library, is added to it.
        """
        if ".." in PurePosixPath(path).parts:
            return False
        source = self._library.get(path, self._sources / path)
        if not (self._site / path).exists() and source.is_file():
            (self._site / path).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(source, self._site / path)
        return (self._site / path).is_file()

    def _is_withheld(self, page: str, path: str) -> bool:
        """Whether a file exists outside the site. labkit's guides link into its repository, which a
        wheel lacks.
        """
        stock = stock_folder()
        if (stock / page).with_suffix(".md").is_file() and not path.startswith("docs/"):
            return (stock / path).exists() or not (stock / "pyproject.toml").exists()
        return (self._course / path).exists()
