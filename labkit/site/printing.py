"""Prints the reading edition into one PDF.

The rendered pages are joined into one, which a browser prints with the site's own style sheets.
"""

from __future__ import annotations

import os
import posixpath
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import unquote, urlsplit

from bs4 import BeautifulSoup, Tag

from labkit import __version__
from labkit.catalog import Course, CourseError
from labkit.engine.trace.descriptions import join_names
from labkit.site import book, tools

PDF = "course.pdf"
GLOSSARY = "docs/glossary.html"
# The last two lead from the end of a unit to its lab and to the start page.
_SCREEN_ONLY = ".try-only, .modes, .headerlink, section#next, li:has(a[href='index.html'])"
# The contents list topics, and not what every unit has.
_UNLISTED_HEADINGS = ("Your turn", "Challenge", "Summary", "Problems", "Papers")


@dataclass(frozen=True)
class Chapter:
    """A page of the site, as a chapter of the PDF.

    Attributes:
        page: The page's path in the site.
        part: The heading under which the contents list it.
        number: The number of its unit, or None for an appendix.
        title: The page's first heading, as text.
        body: The page's text, without what only "try it" shows.
    """

    page: str
    part: str
    number: int | None
    title: str
    body: Tag

    @property
    def anchor(self) -> str:
        """The id of its beginning in the joined page."""
        return _anchor(self.page, "")

    @property
    def sections(self) -> dict[str, str]:
        """The headings of its sections, by id."""
        return {
            str(heading.parent["id"]): heading.get_text()
            for heading in self.body.select("section[id] > :is(h2, h3)")
            if heading.parent and not heading.get_text().startswith(_UNLISTED_HEADINGS)
        }


def write_pdf(course: Course, site: Path, browser: str) -> None:
    """Print a site's units, worked answers and glossary into the site's file `PDF`.

    Args:
        course: The handout from which the site was built.
        site: The folder of the site, whose links are resolved.
        browser: The path of Chromium or Chrome.

    Raises:
        CourseError: The browser fails.
    """
    chapters = _read_chapters(course, site)
    _join_links(chapters)
    head = _read_page(site / "index.html").select("head > :is(link[rel=stylesheet], style)")
    template = book.templates().get_template("whole-book.html.jinja")
    styles = "".join(map(str, head))
    context = {
        "course": course,
        "chapters": chapters,
        "styles": styles,
        "ord": ord,
        "version": __version__,
    }

    # A browser cannot tell a style sheet on which page a link ends, but it tells the PDF. The
    # numbers have columns of their own, so adding them moves nothing.
    page_numbers = _print(template.render(context, page_numbers={}), site, browser)
    _print(template.render(context, page_numbers=page_numbers), site, browser)


def _read_page(path: Path) -> BeautifulSoup:
    return BeautifulSoup(path.read_text("utf-8"), "html.parser")


def _read_chapters(course: Course, site: Path) -> list[Chapter]:
    """Return the chapters that the site has. It has no page for what is not released."""

    def page_of(file: Path) -> str:
        return file.relative_to(course.root).with_suffix(".html").as_posix()

    candidates: list[tuple[str, str, int | None]] = [
        *((page_of(unit.notebook), unit.part, unit.number) for unit in course.units),
        *((page_of(unit.answers), "Worked answers", None) for unit in course.units),
        (GLOSSARY, "Reference", None),
    ]
    return [
        _read_chapter(site, page, part, number)
        for page, part, number in candidates
        if (site / page).is_file()
    ]


def _read_chapter(site: Path, page: str, part: str, number: int | None) -> Chapter:
    (body,) = _read_page(site / page).select("article")
    for element in body.select(_SCREEN_ONLY):
        element.extract()
    _prepare_page_breaks(body)
    _refer_to_figures(body)
    for section in body.select("section:has(> h2)"):
        if len(list(section.stripped_strings)) == 1:  # only its heading is left
            section.extract()
    for box in body.select("details"):
        box["open"] = ""
    for image in body.select("img[src]"):
        del image["loading"]
        if not urlsplit(str(image["src"])).scheme:
            image["src"] = _site_path(page, str(image["src"]))
    if page == GLOSSARY:
        _list_definitions(body)
    heading = body.select_one("h1")
    for line in body.select("h1 ~ p:first-of-type:has(> em)"):
        if len(line.contents) == 1:  # all of it is in italics
            line["class"] = "subtitle"
    title = heading.get_text() if heading else page
    return Chapter(page=page, part=part, number=number, title=title, body=body)


def _prepare_page_breaks(body: Tag) -> None:
    """Clear invisible elements away from headings."""
    # A heading stays with the next paragraph, which is no use if that is empty.
    for paragraph in body.select("p:empty"):
        paragraph.extract()
    # Sphinx puts further ids before a heading. If a page ended there, the contents would name it.
    for heading in body.select("section > span[id] + :is(h1, h2, h3, h4)"):
        heading.extend(heading.find_previous_siblings("span"))


def _refer_to_figures(body: Tag) -> None:
    """Name the figures of each prediction, since they may float away.

    No other figure is named, because the paragraph before it may be about something else.
    """
    for prediction in body.select(".prediction:has(figure.numbered)"):
        numbers = [str(figure["data-number"]) for figure in prediction.select("figure.numbered")]
        noun = "Figure" if len(numbers) == 1 else "Figures"
        answer = prediction.select(".answer > p")[0]
        answer.append(f" (See {noun}\N{NO-BREAK SPACE}{join_names(numbers)}.)")


def _list_definitions(glossary: Tag) -> None:
    """Replace a table that has the columns "term" and "definition" with a list of those two.

    Any others hold translations, for whose script the printing machine may have no font.
    """
    columns = [cell.get_text().strip() for cell in glossary.select("thead th")]
    if not {"term", "definition"} <= set(columns):
        return
    entries = []
    for row in glossary.select("tbody tr"):
        texts = [paragraph.decode_contents() for paragraph in row.select("td > p")]
        entry = dict(zip(columns, texts, strict=False))
        entries.append(f"<p>{entry['term']}&ensp;{entry['definition']}</p>")
    html = f'<h1>Glossary</h1><div class="glossary">{"".join(entries)}</div>'
    glossary.clear()
    glossary.append(BeautifulSoup(html, "html.parser"))


def _site_path(page: str, address: str) -> str:
    """Return the path in the site to which an address on `page` leads."""
    path = unquote(urlsplit(address).path)
    return posixpath.normpath(posixpath.join(posixpath.dirname(page), path)) if path else page


def _anchor(page: str, fragment: str) -> str:
    """Return an id that is unique in the joined page, and needs no escaping in a PDF."""
    name = f"{page.removesuffix('.html')}--{fragment}"
    return "".join(char if char.isascii() and char.isalnum() else "-" for char in name)


def _join_links(chapters: list[Chapter]) -> None:
    """Make links between chapters internal. A link to any other page of the site becomes text."""
    anchors = {chapter.anchor for chapter in chapters}
    for chapter in chapters:
        for element in chapter.body.select("[id]:not(svg *)"):
            element["id"] = _anchor(chapter.page, str(element["id"]))
            anchors.add(str(element["id"]))

    for chapter in chapters:
        for link in chapter.body.select("a[href]"):
            address = str(link["href"])
            url = urlsplit(address)
            if url.scheme or url.netloc:
                continue
            anchor = _anchor(_site_path(chapter.page, address), unquote(url.fragment))
            if anchor in anchors:
                link["href"] = f"#{anchor}"
            else:
                link.unwrap()


def _print(html: str, site: Path, browser: str) -> dict[str, int]:
    """Print a page as if it were in the site's folder. Return the page of each linked anchor."""
    from pypdf import PdfReader  # only printing needs it

    page = site / "whole-book.html"
    page.write_text(html, "utf-8")
    (site / PDF).unlink(missing_ok=True)
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as profile:
        options = [
            "--headless",
            "--disable-gpu",
            "--allow-file-access-from-files",  # page-breaks.js reads the style sheets
            "--no-pdf-header-footer",
            "--generate-pdf-document-outline",
            f"--user-data-dir={profile}",
            f"--print-to-pdf={site / PDF}",
        ]
        if sys.platform != "win32" and os.geteuid() == 0:
            options.append("--no-sandbox")  # Chromium does not start as root otherwise
        tools.run("print the book", [browser, *options, page.as_uri()], folder=site)
    page.unlink()
    if not (site / PDF).is_file():
        raise CourseError(f"{browser} has printed nothing. Update it, and build again.")

    reader = PdfReader(site / PDF)
    numbers = {
        sheet.indirect_reference: number for number, sheet in enumerate(reader.pages, start=1)
    }
    return {
        name.removeprefix("/"): numbers[destination.raw_get("/Page")]
        for name, destination in reader.named_destinations.items()
    }
