"""Test pages that hold the live view, with the fake kernel of `harness.js`."""

import json
from functools import cache
from pathlib import Path
from typing import Any

import pytest
from playwright.sync_api import Page, Route

from labkit.view import assets
from labkit.view.director import story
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


def _with_story(document: dict[str, Any]) -> dict[str, Any]:
    return {"story": story(document)} | document


@cache
def _default_document() -> dict[str, Any]:
    return _with_story(eventful_run())


def open_widget(
    page: Page,
    document: dict[str, Any] | None = None,
    *,
    wait_for: str = ".lk-node",
    **options: Any,
) -> Page:
    """Put a live view on the page. The options are those of `FakeModel` in `harness.js`.

    In the page, `view.model.sent` lists the messages that the view has sent to the kernel.
    """
    document = _with_story(document) if document else _default_document()
    if options.get("fork"):
        options["fork"] = options["fork"] | {"story": story(document | options["fork"])}
    page.set_content(f"<!DOCTYPE html><html lang='en'><style>{assets.style()}</style><body></body>")
    page.evaluate("css => { window.labkitStyle = css; }", assets.style())
    import_bundle(page, "widget.js", "labkitWidget")
    page.add_script_tag(content=HARNESS, type="module")
    page.wait_for_function("'mount' in window")
    # Playwright transfers one string far faster than the thousands of values in it.
    arguments = json.dumps([document, options])
    page.evaluate("json => { window.view = mount(...JSON.parse(json)); }", arguments)
    page.wait_for_selector(wait_for)
    page.wait_for_function("view.model.sent.length")
    drawn(page)
    return page


@pytest.fixture
def empty_page(page: Page) -> Page:
    """A page with a live view of a cluster that has not run yet."""
    return open_widget(page)


@pytest.fixture
def live_page(page: Page) -> Page:
    """A page with a live view whose cluster and cursor are both at 0.85 s."""
    return open_widget(page, known=0.85, openAt=0.85)
