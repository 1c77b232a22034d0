"""An IPython extension that shows a preview for a live view that nobody has played.

Its recording ends where its story begins, and nobody can play it in a committed notebook. The
site shows the same previews (see `labkit.site.execution`). A learner's kernel makes none.
"""

from typing import Any

from labkit.view import Replay
from labkit.view.live import LiveView

# Each view and the virtual time at which it was made, by the id in its recordings' `Replay.live`.
_views: dict[str, tuple[LiveView, float]] = {}


def load_ipython_extension(shell: Any) -> None:
    """Register the formatters. When one returns None, the usual output stays."""
    html_formatter = shell.display_formatter.formatters["text/html"]
    html_formatter.for_type(LiveView, _remember)
    html_formatter.for_type(Replay, _still_of_preview)


def _remember(view: LiveView) -> None:
    _views[view.widget_id] = view, view.recording().document["now"]


def _still_of_preview(recording: Replay) -> str | None:
    """Stand in for a first recording. If a later cell runs the cluster, the view renews it."""
    if recording.live is None:
        return None
    view, opening_time = _views[recording.live]
    if recording.document["now"] > opening_time:
        return None
    still = view.preview().still()
    return f'<div class="labkit-still">{still.html()}</div>'
