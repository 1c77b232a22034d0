"""Draws a formula as a picture, for VS Code, which does not typeset those in a cell's output."""

from __future__ import annotations

import re

from labkit.display import markup

# The size of the font in the picture's units. At this size, whole numbers are precise enough.
_UNITS_PER_EM = 200
# Matplotlib knows these commands of TeX only by their longer names.
_SHORT_RELATIONS = re.compile(r"\\(le|ge)\b")

_SVG = """
<svg role="img" aria-label="{{ tex }}" viewBox="{{ view_box }}" \
style="width:{{ width }}em;height:{{ height }}em;vertical-align:{{ bottom }}em">
  <path fill="currentColor" transform="scale(1,-1)" d="{{ outline }}"/>
</svg>
"""


def formula_html(tex: str) -> str:
    """Return a formula as an inline SVG, or as its source if Matplotlib cannot draw it."""
    from matplotlib.path import Path
    from matplotlib.textpath import TextPath

    known_tex = _SHORT_RELATIONS.sub(r"\\\1q", " ".join(tex.split()))
    try:
        path = TextPath((0, 0), f"${known_tex}$", size=_UNITS_PER_EM)
    except ValueError:
        return str(markup("<code>{{ tex }}</code>", tex=tex))

    commands = {Path.MOVETO: "M", Path.LINETO: "L", Path.CURVE3: "Q", Path.CURVE4: "C"}
    outline = "".join(
        commands[code] + " ".join(f"{coordinate:.0f}" for coordinate in points)
        for points, code in path.iter_segments()
        if code != Path.CLOSEPOLY  # A filled outline closes itself.
    )
    box = path.get_extents().padded(_UNITS_PER_EM / 50)  # room for the rounding
    html = markup(
        _SVG,
        tex=tex,
        view_box=f"{box.x0:.0f} {-box.y1:.0f} {box.width:.0f} {box.height:.0f}",
        width=round(box.width / _UNITS_PER_EM, 2),
        height=round(box.height / _UNITS_PER_EM, 2),
        bottom=round(box.y0 / _UNITS_PER_EM, 2),
        outline=outline,
    )
    return str(html)
