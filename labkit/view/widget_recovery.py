"""A widget that is never displayed, and works around two faults of JupyterLab's widget manager.

`widget_recovery.js` describes them. In other hosts it does nothing.
"""

from __future__ import annotations

from functools import cache

import anywidget
import traitlets

from labkit.view import assets


class WidgetRecovery(anywidget.AnyWidget):
    """Shows the widgets that a reload has lost, and keeps labkit's out of the saved notebook."""

    _esm = traitlets.Unicode().tag(sync=True)


@cache
def start_widget_recovery() -> WidgetRecovery:
    """Return the kernel's one `WidgetRecovery`. The first call creates it."""
    return WidgetRecovery(_esm=assets.script("widget_recovery.js"))
