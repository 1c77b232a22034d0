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
from labkit.course.publish.text import START
from labkit.site.book import SYLLABUS

_LINK = re.compile(
    r"(?P<start><(?P<tag>a|img|iframe|script|link|source|video|audio)\b[^<>]*?\s)"
    r"""(?P<attribute>href|src|srcset)=(?P<quote>["'])(?P<address>.*?)(?P=quote)"""
)
_ANCHOR = re.compile(r"""<\w[^<>]*?\s(?:id|name)=["']([^"']*)""")


def resolve(site: Path, sources: Path, course: Path) -> None:
    """Point the book's links to its pages, and copy other linked files into the site.

    A link to a file that the course has, but does not publish, becomes plain text.

    Args:
        site: The folder of the rendered book.
        sources: The folder of the book's sources.
        course: The instructor's folder of the course.

    Raises:
        CourseError: A link is dead, or a page would load something from another host. The message
            lists all of them.
    """
    pages = {
        path.relative_to(site).as_posix(): path.read_text("utf-8")
        for path in sorted(site.rglob("*.html"))
        if not path.is_relative_to(site / "lite")
    }
    anchors = {name: set(_ANCHOR.findall(html)) for name, html in pages.items()}
    resolver = _Resolver(site, sources, course, anchors)
    for name, html in pages.items():
        (site / name).write_text(_LINK.sub(partial(resolver.rewrite, name), html), "utf-8")
    if resolver.problems:
        heading = "the book has bad links. Correct them in the source:"
        raise CourseError("\n".join([heading, *resolver.problems]))


class _BadLink(ValueError):
    """A link is invalid. The message continues a sentence that begins with its address."""


class _Resolver:
    """Rewrites the links of pages, and collects their problems."""

    def __init__(self, site: Path, sources: Path, course: Path, anchors: dict[str, set[str]]):
        self._site = site
        self._sources = sources
        self._course = course
        self._anchors = anchors  # the anchors of each page
        self._library = library_files()
        self.problems: list[str] = []

    def rewrite(self, page: str, link: re.Match[str]) -> str:
        """Return the replacement for the beginning of a tag that holds a link."""
        try:
            target = self._resolve_address(
                page, unescape(link["address"]), is_embedded=link["tag"] != "a"
            )
        except ValueError as error:  # a `_BadLink`, or an address that `urlsplit` rejects
            problem = f"{page.removesuffix('.html')}: {link['address']} {error}"
            if problem not in self.problems:
                self.problems.append(problem)
            return link[0]
        if target is None:
            return f'{link["start"]}title="Not on this site"'
        return f'{link["start"]}{link["attribute"]}="{escape(target)}"'

    def _resolve_address(self, page: str, address: str, is_embedded: bool) -> str | None:
        """Return a link's address in the site, or None if its file is not published."""
        url = urlsplit(address)
        if url.scheme or url.netloc:
            if is_embedded and url.scheme != "data":
                raise _BadLink("would be loaded from another host; copy the file into the course")
            return address
        if url.path.startswith("/"):
            raise _BadLink("would break under a path prefix; make it relative")

        folder = posixpath.dirname(page)
        path = posixpath.normpath(posixpath.join(folder, unquote(url.path))) if url.path else page
        if target_page := self._page_of(path):
            anchor = self._resolve_anchor(target_page, unquote(url.fragment))
            relative_path = quote(posixpath.relpath(target_page, folder or ".")) if url.path else ""
            return url._replace(path=relative_path, fragment=anchor).geturl()

        if self._publish(path):
            return address
        if is_embedded:
            raise _BadLink("leads to no file that is handed out")
        if not self._is_withheld(page, path):
            raise _BadLink("leads to no file")
        return None

    def _page_of(self, path: str) -> str | None:
        """Return the page that shows a file of the course, if the book has one."""
        sources = [path]
        if path == START:
            sources.append(SYLLABUS)  # in the book, the syllabus replaces the start notebook
        for source in sources:
            page = re.sub(r"\.(md|ipynb)$", ".html", source)
            if page in self._anchors:
                return page
        return None

    def _resolve_anchor(self, page: str, anchor: str) -> str:
        """Return an anchor as the page spells it. Only Jupyter keeps capitals and punctuation."""
        if not anchor or anchor in self._anchors[page]:
            return anchor
        plain_anchor = re.sub(r"[^\w-]", "", anchor.lower())
        if plain_anchor in self._anchors[page]:
            return plain_anchor
        raise _BadLink("leads to no heading or anchor")

    def _publish(self, path: str) -> bool:
        """Copy a file of the handout or the library into the site. Return whether it is there."""
        if ".." in PurePosixPath(path).parts:
            return False
        source = self._library.get(path, self._sources / path)
        copy = self._site / path
        if not copy.exists() and source.is_file():
            copy.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(source, copy)
        return copy.is_file()

    def _is_withheld(self, page: str, path: str) -> bool:
        """Whether a linked file exists, although the site does not publish it."""
        if (self._course / path).exists():
            return True
        stock = stock_folder()
        is_labkit_guide = (stock / page).with_suffix(".md").is_file()
        if is_labkit_guide and not path.startswith("docs/"):
            # The guides link to files in labkit's repository. Those links can be checked only in a
            # clone, so with an installed wheel they are all accepted.
            is_clone = (stock / "pyproject.toml").exists()
            return (stock / path).exists() or not is_clone
        return False
