"""Leads from a failure to the page "When a check fails", wherever the failure is shown."""

from __future__ import annotations

import os
from pathlib import Path

from labkit.catalog import CourseError, stock_folder
from labkit.catalog.stock import PACKAGED
from labkit.display import markup

TITLE = "When a check fails"
PAGE = Path("docs", "when-a-check-fails.md")  # in a course, a handout and the stock course

_LINK = '<a href="{{ address }}">{{ title }}</a>'
_FOLDED_PAGE = """
<details class="guide"><summary>{{ title }}</summary>{{ page|safe }}</details>
"""


def guide_html() -> str:
    """Return a link to the page, or the folded page itself if a notebook cannot link to it."""
    page = _nearby_page()
    if page is None:
        return folded_guide_html()
    # A kernel starts in its notebook's folder, and Jupyter resolves links from there.
    address = Path(os.path.relpath(page)).as_posix()
    return str(markup(_LINK, address=address, title=TITLE))


def folded_guide_html() -> str:
    """Return the whole page, folded, or "" if labkit is installed without its documentation."""
    import mistune  # A late import keeps `import labkit.explore` fast.

    class WithoutLinks(mistune.HTMLRenderer):
        """Renders a link as its text, and no image, because other files are not at hand."""

        def link(self, text: str, url: str, title: str | None = None) -> str:
            return text

        def image(self, text: str, url: str, title: str | None = None) -> str:
            return ""

    page = installed_page()
    if page is None:
        return ""
    _, _, body = page.read_text("utf-8").partition("\n")  # The first line is the title.
    render = mistune.create_markdown(renderer=WithoutLinks(), plugins=["table"])
    return str(markup(_FOLDED_PAGE, title=TITLE, page=render(body)))


def guide_reference() -> str:
    """Return a sentence for a terminal that says where the page is."""
    nearby_page = _nearby_page()
    if nearby_page is not None:
        return f'See "{TITLE}": {Path(os.path.relpath(nearby_page)).as_posix()}'
    return f'See "{TITLE}": {installed_page() or PAGE.as_posix()}'


def _nearby_page() -> Path | None:
    """Return the page in the course or handout around the working directory, if there is one."""
    for folder in (Path.cwd(), *Path.cwd().parents):
        if (folder / PAGE).is_file():
            return folder / PAGE
    return None


def installed_page() -> Path | None:
    """Return the page that came with labkit, if there is one."""
    if (PACKAGED / PAGE).is_file():  # The class wheel has the page, but no course.
        return PACKAGED / PAGE
    try:
        return stock_folder() / PAGE
    except CourseError:
        return None
