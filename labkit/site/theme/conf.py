"""Sphinx's configuration. `book.render` adds the course's title."""

import inspect
import re
from contextlib import suppress
from html import escape, unescape
from typing import Any

from docutils import nodes
from docutils.utils.math import MathError
from docutils.utils.math.latex2mathml import tex2mathml
from pygments.lexers.special import TextLexer
from sphinx.addnodes import pending_xref

from labkit.site.api import as_rst

extensions = ["myst_parser", "sphinx.ext.autodoc", "sphinx.ext.githubpages"]
exclude_patterns = ["_extra"]
suppress_warnings = ["myst.header"]  # a notebook may skip a level of headings
highlight_language = "none"
myst_enable_extensions = ["dollarmath", "strikethrough"]
myst_dmath_double_inline = True
myst_dmath_allow_space = False
myst_heading_anchors = 6
myst_all_links_external = True  # labkit.site.links resolves and checks them
autodoc_member_order = "bysource"
autodoc_preserve_defaults = True
add_module_names = False
python_maximum_signature_line_length = 90
toc_object_entries_show_parents = "hide"
html_theme = "furo"
html_static_path = ["static"]
html_css_files = ["book.css"]
html_js_files = ["book.js"]
html_favicon = "static/icon.svg"
html_copy_source = html_show_copyright = False
html_math_renderer = "mathml"

_MATH = re.compile(r'<(span|div) class="math">(?:\\\(|\$\$)(.*?)(?:\\\)|\$\$)</\1>', re.DOTALL)
_DOLLARS = re.compile(r"\$(?! )([^$<\n]+)(?<! )\$")


def _mathml(tex: str, block: bool) -> str:
    """A formula as MathML, which needs no script. One that docutils cannot convert stays TeX."""
    try:
        return str(tex2mathml(re.sub(r"\\dots\b", r"\\ldots", tex), as_block=block))
    except MathError:
        return f'<code class="tex">{escape(tex)}</code>'


def _visit_math(translator: Any, node: nodes.Element) -> None:
    translator.body.append(_mathml(node.astext(), isinstance(node, nodes.math_block)))
    raise nodes.SkipNode


def _adapt(app: Any, document: nodes.document) -> None:
    """Give headings the anchors that they have on GitHub, and typeset the formulas in outputs."""
    for section in document.findall(nodes.section):
        if section.get("slug") and section["slug"] not in section["ids"]:
            section["ids"].append(section["slug"])
    for reference in document.findall(pending_xref):
        # or a type would link to any class of the same name
        reference.attributes.pop("refspecific", None)
    for output in document.findall(nodes.raw):
        html = _MATH.sub(
            lambda found: _mathml(unescape(found[2]), found[1] == "div"), output.astext()
        )
        # HTML in a Markdown cell, which Jupyter typesets too
        if "no-search" not in output["classes"]:
            html = _DOLLARS.sub(lambda found: _mathml(unescape(found[1]), False), html)
        output[:] = [nodes.Text(html)]


def _docstring(app: Any, kind: str, name: str, value: Any, options: Any, lines: list[str]) -> None:
    parameters = set(getattr(value, "__annotations__", ())) if kind == "class" else set()
    with suppress(TypeError, ValueError):
        parameters |= set(inspect.signature(value).parameters)
    if kind == "data" and "\n".join(lines).strip() == inspect.getdoc(type(value)):
        lines.clear()
    lines[:] = [*as_rst("\n".join(lines), parameters).splitlines(), ""]


def setup(app: Any) -> None:
    """Register the hooks above."""
    app.add_html_math_renderer("mathml", (_visit_math, None), (_visit_math, None))
    app.add_lexer("csv", TextLexer)
    app.connect("doctree-read", _adapt)
    app.connect("autodoc-process-docstring", _docstring)
