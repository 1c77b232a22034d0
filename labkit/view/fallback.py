"""A static version of a widget, for a notebook that has no kernel or no widget extension.

It is a second output below the widget, because a notebook's file stores no widget state, and
because JupyterLab shows an error instead of a widget's own HTML when it cannot load the widget.
Style rules show it until the widget works, which `frontend/widgets/output.js` decides.
"""

from __future__ import annotations

import sys
from typing import Any

from labkit.display import Card
from labkit.kernel import display_replaceable
from labkit.view.widget import Widget

_ADVICE = "This is a saved copy. Run the cell to bring it to life."
if sys.platform != "emscripten":  # The browser edition always has widgets, and has no terminal.
    _ADVICE += " If that does not help, run <code>labkit doctor</code>."
NOTICE = f'<p class="labkit-notice" style="font-size:12px;opacity:.8;margin:.3em 0">{_ADVICE}</p>'

# A widget that fails to load still has its CSS classes, so the selectors look at its content.
_WORKING = ".labkit-shown"
_SENTENCE = ".labkit-connection"
_OUTPUT = ".jp-OutputArea-child"
# VS Code puts every widget on white, even in a dark theme, where our text is light.
_VS_CODE_STYLE = (
    ".cell-output-ipywidget-background:has(.labkit-widget){background:transparent!important}"
)


def fallback_style(widget_id: str) -> str:
    """Return the style rules for a static version, whose attribute `data-live` is `widget_id`."""
    widget = f".labkit-{widget_id}"
    fallback = f'[data-live="{widget_id}"]'
    hidden_elements = [
        # In JupyterLab: the output of a widget that has failed, or that of an unneeded fallback.
        f"{_OUTPUT}:not(:has({_WORKING},{_SENTENCE})):has(+ {_OUTPUT} [data-live])",
        f"{_OUTPUT}:has({_WORKING}) + {_OUTPUT}:has([data-live])",
        # Other hosts lay out their outputs differently, so there the widget is found by its id.
        f"{widget}:has(.jupyter-widgets-error-widget)",
        f"body:has({widget} > {_WORKING}) {fallback}",
        # The widget's own sentence replaces the general notice, and ipywidgets' broken chain.
        f"body:has({widget} > {_SENTENCE}) {fallback} .labkit-notice",
        f"{widget}.jupyter-widgets-disconnected::before",
    ]
    return f"{','.join(hidden_elements)}{{display:none}}{_VS_CODE_STYLE}"


class Fallback:
    """Displays `widget` in the current cell, followed by its static version `card`.

    The widget is closed when that cell is run again, unless it `is_reusable`: then the notebook may
    hold it in a variable, and display it again.
    """

    def __init__(self, widget: Widget, card: Card, *, is_reusable: bool = False):
        from IPython.display import display

        if not is_reusable:
            widget.close_with_cell()
        self._widget_id = widget.widget_id
        bundle: Any = widget._repr_mimebundle_()
        data, metadata = bundle if isinstance(bundle, tuple) else (bundle, {})
        display(data | {"text/plain": ""}, metadata=metadata, raw=True)  # type: ignore[no-untyped-call]
        self._display_handle = display_replaceable(self._bundle(card), raw=True)

    def update(self, card: Card) -> dict[str, Any]:
        """Replace the static version.

        After a page reload JupyterLab ignores this update, so a widget that depends on it must
        repeat it in the browser.

        Returns:
            The new MIME bundle as "data", and the "marker" by which a frontend finds its output.
        """
        data = self._bundle(card)
        self._display_handle.update(data, raw=True)
        return {"marker": self._widget_id, "data": data}

    def _bundle(self, card: Card) -> dict[str, str]:
        html = (
            f'<div class="labkit-fallback" data-live="{self._widget_id}">'
            f"<style>{fallback_style(self._widget_id)}</style>{card.html}</div>"
        )
        return {"text/html": html, "text/plain": card.text}
