"""Pages that hold the live view, with a kernel that is only a list of events."""

from pathlib import Path
from typing import Any

import pytest
from playwright.sync_api import Page, Route

from labkit.view import assets
from labkit.view.director import story
from labkit.view.layout import positions
from tests.harness.browser import drawn
from tests.harness.frontend import FRONTEND
from tests.view.runs import eventful_run

HARNESS = Path(__file__).with_name("harness.js").read_text(encoding="utf-8")

# No server listens here: `serve_sources` intercepts the requests.
SOURCES_URL = "http://localhost/frontend/"


def import_bundle(page: Page, name: str, variable: str) -> None:
    """Import a bundle as anywidget does, and store its default export in a global variable."""
    page.evaluate(
        """async ([code, variable]) => {
          const url = URL.createObjectURL(new Blob([code], { type: "text/javascript" }));
          window[variable] = (await import(url)).default;
        }""",
        [assets.script(name), variable],
    )


def serve_module(route: Route, code: str) -> None:
    """Answer an intercepted request with JavaScript that any page may import."""
    headers = {"Access-Control-Allow-Origin": "*"}
    route.fulfill(body=code, content_type="text/javascript; charset=utf-8", headers=headers)


def serve_sources(page: Page) -> None:
    """Let the page import the frontend's unbundled modules from `SOURCES_URL`."""

    def serve(route: Route) -> None:
        path = FRONTEND / route.request.url.removeprefix(SOURCES_URL)
        serve_module(route, path.read_text(encoding="utf-8"))

    page.route(f"{SOURCES_URL}**", serve)


def import_sources(page: Page, names: list[str], variable: str) -> None:
    """Import unbundled modules, and store all their exports in one global variable."""
    serve_sources(page)
    page.evaluate(
        """async ([urls, variable]) => {
          const modules = await Promise.all(urls.map((url) => import(url)));
          window[variable] = Object.assign({}, ...modules);
        }""",
        [[SOURCES_URL + name for name in names], variable],
    )


def open_widget(
    page: Page,
    document: dict[str, Any] | None = None,
    *,
    waitFor: str = ".lk-node",
    **options: Any,
) -> Page:
    """Put the live view on a page; `window.view` is what it was made with, `window.view.model.said`
    what it asked.
    """
    document = document or eventful_run()
    document = document | {
        "positions": positions(document["nodes"], document["edges"], document["events"]),
        "story": story(document),
    }
    if options.get("fork"):
        options["fork"] = options["fork"] | {"story": story(document | options["fork"])}
    page.set_content(f"<!DOCTYPE html><html lang='en'><style>{assets.style()}</style><body></body>")
    page.evaluate("css => { window.labkitStyle = css; }", assets.style())
    import_bundle(page, "widget.js", "labkitWidget")
    page.add_script_tag(content=HARNESS)
    page.evaluate("([run, options]) => { window.view = mount(run, options); }", [document, options])
    page.wait_for_selector(waitFor)
    page.wait_for_function("view.model.said.length")
    drawn(page)
    return page


@pytest.fixture
def widget(page: Page) -> Page:
    """A page with a live view that has seen nothing yet."""
    return open_widget(page)


@pytest.fixture
def seen(page: Page) -> Page:
    """A page with a live view of a run of one second, standing at now."""
    return open_widget(page, known=0.85, openAt=0.85)
