"""Renders executions and search results as text and HTML."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, NamedTuple

from labkit.display import markup
from labkit.engine.trace.descriptions import count_of
from labkit.shared_memory.process import CRITICAL

if TYPE_CHECKING:
    from markupsafe import Markup

    from labkit.shared_memory.execution import Execution
    from labkit.shared_memory.model_checker import SearchResult

MAX_SHOWN_STEPS = 60  # The table of a longer execution is cut off after this many steps.

_STYLE = """
.labkit-shared { font: 14px/1.5 system-ui, sans-serif; }
.labkit-shared table { border-collapse: collapse; margin: .4em 0 .6em; }
.labkit-shared th, .labkit-shared td { padding: .12em .7em; text-align: left !important;
  white-space: nowrap; border-bottom: 1px solid rgba(128,128,128,.25); }
.labkit-shared th { border-bottom: 2px solid rgba(128,128,128,.6); }
.labkit-shared td.n { color: #767676; text-align: right !important; }
.labkit-shared td.memory { font-family: ui-monospace, monospace; font-size: 12.5px;
  color: #767676; }
.labkit-shared td.memory.changed { font-weight: 700; color: inherit; }
.labkit-shared td.critical { background: rgba(0,114,178,.18); }
.labkit-shared tr.wrong td { border-bottom: 3px solid #d55e00; }
.labkit-shared tr.loop td.n { border-left: 4px double #cc79a7; }
.labkit-shared .bad { color: #d55e00; font-weight: 600; }
.labkit-shared .good { color: #009e73; font-weight: 600; }
.labkit-shared pre { background: rgba(128,128,128,.12); padding: .5em .8em; font-size: 12.5px;
  border-radius: 4px; }
.labkit-shared summary { cursor: pointer; }
"""

_FRAME = """
<div class="labkit-shared">
  <style>{{ style|safe }}</style>
  {% for part in parts %}{{ part }}{% endfor %}
</div>
"""

_TABLE = """
<table>
  <tr>{% for title in header %}<th>{{ title }}</th>{% endfor %}</tr>
  {% for row in rows %}
    <tr class="{{ row.css_class }}">
      {% for cell in row.cells %}
        <td{% if cell.css_class %} class="{{ cell.css_class }}"{% endif %}>{{ cell.text }}</td>
      {% endfor %}
    </tr>
  {% endfor %}
</table>
{% if hidden_steps > 0 %}<div>... and {{ hidden_steps }} more steps.</div>{% endif %}
{% if loop_note %}<div>↻ {{ loop_note }}</div>{% endif %}
"""

_COUNTEREXAMPLE = """
<div class="bad">✗ {{ violation.property }}: {{ violation.message }}.</div>
{% if inputs %}<div>{{ inputs }}.</div>{% endif %}
<div>The shortest counterexample:</div>
{{ table }}
<details>
  <summary>As a test, to paste into a cell</summary>
  <pre>{{ test }}</pre>
</details>
"""

_PROPERTY = """
<div>
  <span class="{{ status.css_class }}">{{ status.sign }}</span> <b>{{ name }}</b> {{ status.text }}.
</div>
"""

_HEADLINE = "<div><strong>{{ text }}.</strong></div>"
_SENTENCE = "<div>{{ text }}.</div>"
_VIOLATION = (
    '<div class="bad">✗ {{ violation.property }} is violated: {{ violation.message }}.</div>'
)


class _Status(NamedTuple):
    """How the status of a property is displayed."""

    sign: str
    text: str
    css_class: str


# The status to display for each value that `SearchResult.holds` can contain.
_STATUSES = {
    True: _Status("✓", "holds", "good"),
    False: _Status("✗", "is violated", "bad"),
    None: _Status("?", "was not checked", ""),
}


class _HtmlCell(NamedTuple):
    text: str
    css_class: str


class _HtmlRow(NamedTuple):
    cells: list[_HtmlCell]
    css_class: str


def abbreviate(value: Any) -> str:
    """Return the `repr` of a value, with True, False and None shortened to one character."""
    return {"True": "T", "False": "F", "None": "–"}.get(repr(value), repr(value))


def _wrap_in_frame(parts: list[Markup]) -> str:
    """Wrap pieces of HTML in the element that carries the style sheet."""
    return str(markup(_FRAME, style=_STYLE, parts=parts))


# --- Executions


def execution_text(run: Execution) -> str:
    """Render an execution as a plain-text table."""
    table = [_table_header(run), *_table_body(run)]
    widths = [max(len(cell) for cell in column) for column in zip(*table, strict=True)]
    lines = []
    for row in table:
        padded_cells = [cell.ljust(width) for cell, width in zip(row, widths, strict=True)]
        lines.append("  ".join(padded_cells).rstrip())
    lines.insert(1, "-" * max(map(len, lines)))

    if run.loop is not None:
        lines.append(_loop_note(run))
    if len(run.rows) > MAX_SHOWN_STEPS:
        lines.append(f"... and {count_of(len(run.rows) - MAX_SHOWN_STEPS, 'more step')}.")
    if run.violation is not None:
        lines.append(f"{run.violation.property} is violated: {run.violation.message}.")
    elif _has_results(run):
        results = ", ".join(f"{value!r} (p{me})" for me, value in run.results.items())
        lines.append(f"They return {results}.")
    return "\n".join(lines)


def execution_html(run: Execution) -> str:
    """Render an execution as an HTML table, followed by its violation or its results."""
    parts = [_table_html(run)]
    if run.violation is not None:
        parts.append(markup(_VIOLATION, violation=run.violation))
    elif _has_results(run):
        results = ", ".join(f"p{me} returns {value!r}" for me, value in run.results.items())
        parts.append(markup(_SENTENCE, text=results))
    return _wrap_in_frame(parts)


def _has_results(run: Execution) -> bool:
    return any(value is not None for value in run.results.values())


def _has_inputs(run: Execution) -> bool:
    return any(value is not None for value in run.inputs)


def _memory_columns(memory: dict[str, Any]) -> dict[str, str]:
    """Return the text of each memory column, by its title. An array gets a single column."""
    elements: dict[str, list[str]] = {}
    array_names = set()
    for location, value in memory.items():
        name, bracket, _ = location.partition("[")
        if bracket:
            array_names.add(name)
        elements.setdefault(name, []).append(abbreviate(value))
    return {
        name: f"[{', '.join(texts)}]" if name in array_names else texts[0]
        for name, texts in elements.items()
    }


def _table_header(run: Execution) -> list[str]:
    """Return the titles of the columns: the step number, each process, and each object."""
    return ["", *(f"p{me}" for me in range(run.n)), *_memory_columns(run.first)]


def _table_body(run: Execution) -> list[list[str]]:
    """Return the cells of a row for the initial memory, and of a row for each step shown."""
    body = [["0", *([""] * run.n), *_memory_columns(run.first).values()]]
    for step_number, row in enumerate(run.rows[:MAX_SHOWN_STEPS], 1):
        actions = [row.text if me == row.process else "" for me in range(run.n)]
        body.append([str(step_number), *actions, *_memory_columns(row.memory).values()])
    return body


def _loop_note(run: Execution) -> str:
    """Return a sentence that says which steps repeat, or "" if the execution has no cycle."""
    if run.loop is None:
        return ""
    first_step = run.loop + 1
    last_step = len(run.rows)
    if first_step == last_step:
        return f"Step {first_step} repeats forever."
    return f"Steps {first_step} to {last_step} repeat forever."


def _table_html(run: Execution) -> Markup:
    body = _table_body(run)
    return markup(
        _TABLE,
        header=_table_header(run),
        rows=[_html_row(run, body, step_number) for step_number in range(len(body))],
        hidden_steps=len(run.rows) - MAX_SHOWN_STEPS,
        loop_note=_loop_note(run),
    )


def _html_row(run: Execution, body: list[list[str]], step_number: int) -> _HtmlRow:
    """Style one row, to mark the cycle, the violation, critical sections and changed values."""
    texts = body[step_number]
    label = str(step_number) if step_number > 0 else "start"
    row_class = ""
    if run.loop is not None:
        if step_number > run.loop:
            label += " ↻"
            row_class = "loop"
    elif run.violation is not None and step_number == run.violation.seq:
        row_class = "wrong"

    cells = [_HtmlCell(label, "n")]
    for me in range(run.n):
        is_critical = step_number > 0 and run.rows[step_number - 1].phases[me] == CRITICAL
        cells.append(_HtmlCell(texts[1 + me], "critical" if is_critical else ""))

    previous_texts = body[max(step_number - 1, 0)]
    for column in range(1 + run.n, len(texts)):
        has_changed = texts[column] != previous_texts[column]
        cells.append(_HtmlCell(texts[column], "memory changed" if has_changed else "memory"))
    return _HtmlRow(cells, row_class)


# --- Counterexamples


def _counterexample_markup(run: Execution) -> Markup:
    inputs = ""
    if _has_inputs(run):
        inputs = ", ".join(f"p{me} starts with {value!r}" for me, value in enumerate(run.inputs))
    return markup(
        _COUNTEREXAMPLE,
        violation=run.violation,
        inputs=inputs,
        table=_table_html(run),
        test=counterexample_test(run),
    )


def counterexample_test(run: Execution) -> str:
    """Return the source code of a test that fails because of an execution's violation.

    For a safety property, the test plays the schedule. A finite schedule cannot violate a liveness
    property, so for those the test repeats the search.
    """
    violation = run.violation
    assert violation is not None
    test_name = violation.property.lower().replace(" ", "_").replace("-", "_")
    program = run.program.__name__
    options = "".join(f", {key}={value!r}" for key, value in run.options.items() if value)
    if _has_inputs(run):
        options += f", inputs={run.inputs!r}"

    if run.loop is None:
        return (
            "from labkit.shared_memory import play\n\n\n"
            f"def test_{test_name}():\n"
            f"    run = play({program}, {run.n}, {run.schedule}{options})\n"
            "    assert run.violation is None, run.violation.message\n"
        )
    return (
        "from labkit.shared_memory import search\n\n\n"
        f"def test_{test_name}():\n"
        f"    # {violation.message}\n"
        f"    # by {run.schedule}, repeating from step {run.loop + 1}\n"
        f"    assert search({program}, {run.n}{options}).holds[{violation.property!r}]\n"
    )


# --- Search results


def search_text(result: SearchResult) -> str:
    """Render a search result as plain text: each property's status, then the counterexamples."""
    lines = [_headline(result)]
    for name, holds in result.holds.items():
        status = _STATUSES[holds]
        line = f"  {status.sign} {name} {status.text}"
        run = result.violating_runs.get(name)
        if run is not None and run.violation is not None:
            line += f": {run.violation.message}"
        lines.append(line)
    lines += [f"  {remark}." for remark in result.remarks]

    for name, run in result.violating_runs.items():
        lines += ["", f"The shortest schedule that violates {name.lower()}:", run.text()]
    return "\n".join(lines)


def search_html(result: SearchResult) -> str:
    """Render a search result as HTML: for each property, its status or its counterexample."""
    parts = [markup(_HEADLINE, text=_headline(result))]
    for name, holds in result.holds.items():
        if name in result.violating_runs:
            parts.append(_counterexample_markup(result.violating_runs[name]))
        else:
            parts.append(markup(_PROPERTY, name=name, status=_STATUSES[holds]))
    parts += [markup(_SENTENCE, text=remark) for remark in result.remarks]
    return _wrap_in_frame(parts)


def _headline(result: SearchResult) -> str:
    """Describe what was searched, and how far the search got."""
    processes = "process" if result.n == 1 else "processes"
    subject = f"{result.program.__name__}, {result.n} {processes}"
    size = f"{count_of(result.states, 'state')}, {count_of(result.steps, 'transition')}"
    if result.complete:
        return f"{subject}: exhaustive search, {size}"
    if result.stopped:
        return f"{subject}: {size}, incomplete search: {result.stopped}"
    return f"{subject}: {size}, up to the first violation"
