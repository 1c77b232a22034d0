"""Sphinx's configuration. `book.render` adds the course's title."""

import inspect
import re
from html import escape, unescape
from typing import Any

from docutils import nodes
from docutils.utils.math import MathError
from docutils.utils.math.latex2mathml import tex2mathml
from pygments.lexers.special import TextLexer
from sphinx.addnodes import pending_xref

extensions = [
    "myst_parser",
    "sphinx.ext.autodoc",
    "sphinx.ext.githubpages",
    "sphinx.ext.napoleon",
]
exclude_patterns = ["_extra"]
suppress_warnings = ["myst.header"]  # a notebook may skip a level of headings
highlight_language = "none"
myst_enable_extensions = ["dollarmath", "strikethrough"]
myst_dmath_double_inline = True
myst_dmath_allow_space = False
myst_heading_anchors = 6
myst_all_links_external = True  # labkit.site.links resolves and checks all links
default_role = "literal"  # in docstrings, single backticks mark code
napoleon_numpy_docstring = False
napoleon_use_ivar = True  # otherwise napoleon and autodoc would both index each attribute
napoleon_use_rtype = False  # the signature already shows the return type
autodoc_member_order = "bysource"
autodoc_preserve_defaults = True
add_module_names = False
python_maximum_signature_line_length = 90
toc_object_entries_show_parents = "hide"
html_theme = "furo"
html_static_path = ["static"]
html_css_files = ["book.css", "reading.css"]
html_js_files = ["book.js", "modes.js", "search.js"]
html_favicon = "static/icon.svg"
html_copy_source = html_show_copyright = False
html_math_renderer = "mathml"

# A formula as mistune renders it in a cell's output, and one that is still between dollar signs.
_RENDERED_MATH = re.compile(
    r'<(?P<tag>span|div) class="math">(?:\\\(|\$\$)(?P<tex>.*?)(?:\\\)|\$\$)</(?P=tag)>', re.DOTALL
)
_DOLLAR_MATH = re.compile(r"\$(?! )(?P<tex>[^$<\n]+)(?<! )\$")


def _mathml(tex: str, *, block: bool) -> str:
    """Convert a formula to MathML, which needs no script. If docutils cannot, it stays TeX."""
    try:
        mathml = str(tex2mathml(re.sub(r"\\dots\b", r"\\ldots", tex), as_block=block))
    except MathError:
        return f'<code class="tex">{escape(tex)}</code>'
    # A browser puts no space after a function's name, so "ln n" would read "lnn".
    return mathml.replace("<mo>&ApplyFunction;", '<mo rspace="0.17em">&ApplyFunction;')


def _visit_math(translator: Any, node: nodes.Element) -> None:
    translator.body.append(_mathml(node.astext(), block=isinstance(node, nodes.math_block)))
    raise nodes.SkipNode


def _add_github_anchors(app: Any, document: nodes.document) -> None:
    """Give headings the anchors that they have on GitHub, so that links work in both places."""
    for section in document.findall(nodes.section):
        if section.get("slug") and section["slug"] not in section["ids"]:
            section["ids"].append(section["slug"])


def _link_exact_names_only(app: Any, document: nodes.document) -> None:
    """Stop Sphinx from linking a type to any class of the same name in another module."""
    for reference in document.findall(pending_xref):
        reference.attributes.pop("refspecific", None)


def _mark_lettered_lists(app: Any, document: nodes.document) -> None:
    """Let the style sheet drop the bullets of items that begin with "(a)", "(b)" and so on."""
    for items in document.findall(nodes.bullet_list):
        if all(re.match(r"\([a-z]\) ", item.astext()) for item in items.children):
            items["classes"].append("lettered")


def _typeset_raw_html(app: Any, document: nodes.document) -> None:
    """Typeset the formulas in the outputs of cells, and in the HTML of Markdown cells."""

    def typeset(formula: re.Match[str]) -> str:
        is_block = formula.groupdict().get("tag") == "div"
        return _mathml(unescape(formula["tex"]), block=is_block)

    for raw in document.findall(nodes.raw):
        html = _RENDERED_MATH.sub(typeset, raw.astext())
        is_output = "no-search" in raw["classes"]
        if not is_output:  # in an output, a dollar sign is just a dollar sign
            html = _DOLLAR_MATH.sub(typeset, html)
        raw[:] = [nodes.Text(html)]


def _drop_docstring_of_type(app: Any, kind: str, name: str, value: Any, *rest: Any) -> None:
    """Leave a constant without a docstring, instead of showing that of its type."""
    _options, lines = rest
    if kind == "data" and "\n".join(lines).strip() == inspect.getdoc(type(value)):
        lines.clear()


def setup(app: Any) -> None:
    """Register the hooks above."""
    app.add_html_math_renderer("mathml", (_visit_math, None), (_visit_math, None))
    app.add_lexer("csv", TextLexer)
    hooks = (_add_github_anchors, _link_exact_names_only, _mark_lettered_lists, _typeset_raw_html)
    for hook in hooks:
        app.connect("doctree-read", hook)
    # A lower priority runs earlier: before napoleon has rewritten the docstring.
    app.connect("autodoc-process-docstring", _drop_docstring_of_type, priority=400)
