"""An IPython extension that shows a preview for a live view whose run has not started.

The recording of such a view is empty, and nobody can press Play in a committed notebook. The site
shows the same previews (see `labkit.site.execution`). A learner's kernel makes none.
"""

from typing import Any

from labkit.view import Replay
from labkit.view.live import LiveView

_views: dict[str, LiveView] = {}  # by the id that their recordings have in `Replay.live`


def load_ipython_extension(shell: Any) -> None:
    """Register the formatters. When one returns None, the usual output stays."""
    html_formatter = shell.display_formatter.formatters["text/html"]
    html_formatter.for_type(LiveView, _remember)
    html_formatter.for_type(Replay, _still_of_preview)


def _remember(view: LiveView) -> None:
    _views[view.header["run"]] = view


def _still_of_preview(recording: Replay) -> str | None:
    """Stand in for an empty recording. If a later cell runs the cluster, the view renews it."""
    if recording.live is None or recording.document["now"] > 0:
        return None
    still = _views[recording.live].preview().still()
    return f'<div class="labkit-still">{still.html()}</div>'
