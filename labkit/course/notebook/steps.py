"""`step`: checks a short coding task in a unit, using a `StepCheck` from the unit's `steps.py`."""

from __future__ import annotations

import ast
import re
import sys
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from html import escape
from typing import Any

from labkit.authoring.earlier_failures import EarlierFailure, judge_again
from labkit.authoring.exercise import builder
from labkit.authoring.parts import Judge, Part
from labkit.authoring.python_mistakes import find_mistake
from labkit.authoring.result_view import warning_html
from labkit.authoring.step_check import StepCheck
from labkit.authoring.task_sharing import TaskWatch
from labkit.catalog import CourseError, Unit, current_course, import_file
from labkit.catalog.cells import unwritten
from labkit.cluster.drawn import name_protocol
from labkit.course.files import sealed
from labkit.course.files.unit_files import units_to_search
from labkit.course.files.versions import lab_version
from labkit.course.notebook import progress
from labkit.course.notebook.rematch import Rematch, Replayed, show
from labkit.course.notebook.unit_work import (
    counterexample_in,
    executed_program,
    explain_exception,
    failing_trace_of,
    remember_verdict,
    shared_memory_in,
)
from labkit.course.program import skipped_cells
from labkit.course.program.definitions import Cell, Definitions, Statement
from labkit.course.program.kernel import (
    defining_cell,
    executed_cells,
    find_failed_cell,
)
from labkit.course.program.unit_code import UnitProgram
from labkit.course.program.unit_outline import (
    Sources,
    TaskAnswer,
    UnitOutline,
    answer_in,
    outline_of,
)
from labkit.course.program.unrun_edits import find_unrun_edit, presumed_file
from labkit.debugger.cell_files import known_to_debugger
from labkit.display import Card, markup
from labkit.engine.data.tracebacks import compile_cell
from labkit.engine.stdlib.quiet import noticing, quietly
from labkit.engine.trace.descriptions import join_names
from labkit.engine.trace.trace import Trace
from labkit.explore.counterexamples import last_failure
from labkit.explore.counterexamples.counterexample import Counterexample
from labkit.explore.counterexamples.counterexample_view import (
    Remark,
    ended,
    sentence,
    story_html,
    verdict_html,
    verdict_sentence,
    with_code,
)
from labkit.explore.counterexamples.help_link import guide_html
from labkit.explore.counterexamples.muted_output import is_worth_repeating, output_note, run_aloud
from labkit.explore.runs.experiment import Plan
from labkit.kernel import shell
from labkit.message import Message
from labkit.tracing import GIVEN_CELLS_VARIABLE, REFERENCE_LABEL
from labkit.view import Replay
from labkit.view.director import Focus

# The notebook's global variable that maps the name of each step to the objects of the reference
# code that have replaced the learner's, by their names.
STAND_INS_VARIABLE = "_labkit_stand_ins"
# The one that maps the name of each step to its list of `EarlierFailure`s.
FAILURES_VARIABLE = "_labkit_step_failures"

_OUTPUT_OF_ONE_RUN = Remark("The output above is that of one run. That of the others is hidden.")
_MUTED_IN_SEARCH = Remark(
    "This task's search hides what your code prints, and does not stop at breakpoints. For those, "
    "call your code or run a `Cluster` of it in a cell of your own."
)

# Each hint is nested inside the one before it, and the reference code inside the last.
_HINTS_HTML = """
{% for hint in hints %}
  <details><summary>{{ "A hint" if loop.first else "Another hint" }}</summary>{{ hint|safe }}
{% endfor %}
{% if code %}
  <details>
    <summary>{{ "The reference code" if passed else "Show the reference code" }}</summary>
    <pre>{{ code }}</pre>
  </details>
{% endif %}
{% for hint in hints %}</details>{% endfor %}
"""
_VERDICT_HTML = """
<div class="said {{ state }}">
  <strong>{% if passed %}✓ {% endif %}{{ message|safe }}</strong>
  {% for remark in remarks %}{{ remark|safe }}{% endfor %}
  {{ hints|safe }}
  {{ picture|safe }}
  {{ footer|safe }}
  {% if guide %}<div class="next">{{ guide|safe }}</div>{% endif %}
</div>
"""
_AFTER_EDIT = "After an edit, run the edited cell, then this one."


@dataclass(frozen=True)
class StepVerdict:
    """The verdict on a step. If it is neither `passed` nor `wrong`, the code was not judged.

    Attributes:
        message: The feedback for the learner.
        passed: Whether the code is correct.
        wrong: Whether the code has a mistake.
        counterexample: The run that shows the mistake, if one does.
        picture: A folded replay of a run that is no counterexample, as HTML.
        remarks: Notes about earlier failures, and about output and breakpoints.
        rematch: The challenge that the code repairs, with that code in it, if its view follows.
        replayed: What has come of the learner's own attack there.
    """

    message: str
    passed: bool = False
    wrong: bool = False
    counterexample: Counterexample | None = None
    picture: str = ""
    remarks: tuple[Remark, ...] = ()
    rematch: Rematch | None = None
    replayed: Replayed | None = None


class StepCard(Card):
    """The output of `step`.

    Attributes:
        counterexample: The failing run, which `debug` can open, or None.
    """

    def __init__(self, html: str, text: str, counterexample: Counterexample | None):
        super().__init__(html, text)
        self.counterexample = counterexample


class _RepairCard(StepCard):
    """A card that is followed by the live view in which the learner attacks their fix."""

    def __init__(self, card: StepCard, rematch: Rematch, replayed: Replayed):
        super().__init__(card.html, card.text, card.counterexample)
        self._rematch = rematch
        self._replayed = replayed

    def _ipython_display_(self) -> None:
        from IPython.display import display

        display(Card(self.html, self.text))  # type: ignore[no-untyped-call]
        show(self._rematch, self._replayed)


def step(name: str) -> StepCard:
    """Check the notebook's code for a step.

    The program is the one that `submit` judges: the learner's definitions, with the course's own
    given code. If it does not pass, the reference code replaces it in the notebook's namespace, so
    that later cells work. If the step repairs a challenge, the code faces the learner's own attack
    first. If that attack still works, or if the code passes, they can go on attacking it.

    Args:
        name: The step's name.

    Returns:
        A card with the verdict and hints.

    Raises:
        CourseError: There is no such step, or a cell that it needs has not run.
    """
    skipped_cells.explain_errors(shell())
    notebook = sys._getframe(1).f_globals
    unit, steps = _steps_up_to(name)
    *earlier_steps, this_step = steps
    # The cells below may build on earlier steps that the learner has skipped.
    for earlier_step in earlier_steps:
        if _is_unwritten(earlier_step, notebook):
            _install_reference(earlier_step, notebook)

    # The learner's code most likely needs what the reference code needs.
    needed_names = skipped_cells.needed_names(Cell.parse("", sealed.step(name).code))
    if advice := skipped_cells.advice_for_names(needed_names, notebook):
        raise CourseError(advice)

    own_notebook = unit.solved if sealed.solved() else unit.notebook
    unrun_edit = find_unrun_edit(this_step.writes, notebook, presumed_file(notebook, own_notebook))
    return check_step(this_step, notebook, unrun_edit)


def find_step(name: str) -> StepCheck:
    """Return the current course's step with this name, or raise `CourseError` if there is none."""
    _, steps = _steps_up_to(name)
    return steps[-1]


def _steps_up_to(name: str) -> tuple[Unit, Sequence[StepCheck]]:
    """Return the unit that has a step with this name, and its steps up to and including it."""
    course = current_course()
    all_names: list[str] = []
    for unit in units_to_search(course, "steps.py", name):
        steps: Sequence[StepCheck] = getattr(import_file(unit, "steps"), "STEPS", ())
        names = [check.name for check in steps]
        if name in names:
            return unit, steps[: names.index(name) + 1]
        all_names += names
    raise CourseError(
        f"the course in {course.root} has no step {name!r}. Its steps are: "
        f"{', '.join(sorted(all_names))}"
    )


def check_step(check: StepCheck, notebook: dict[str, Any], unrun_edit: str = "") -> StepCard:
    """Check a step in a notebook's globals, and install the reference code there if it fails.

    Args:
        check: The step.
        notebook: The notebook's globals.
        unrun_edit: A warning to show above the verdict.
    """
    outline = _outline_with(check)
    task = next(task for task in outline.tasks if task.check.name == check.name)
    answer = answer_in(executed_cells(notebook), task, outline)
    sources = executed_program(task, outline, notebook)
    program = UnitProgram(sources)
    given_sources = {cell.source for cell in outline.cells}
    given_labels = {label for label, source in sources if source in given_sources}
    # A task's cell is the learner's, even if they have not changed it yet.
    program.namespace[GIVEN_CELLS_VARIABLE] = given_labels - dict(answer.sources).keys()
    verdict = _verdict(check, answer, sources, program, notebook)
    remember_verdict(sources, notebook, passed=verdict.passed)
    if verdict.passed:  # A step that has passed once keeps its tick.
        _record_pass(check, notebook)

    if not verdict.passed:
        _install_reference(check, notebook)
    elif _stand_ins(check, notebook):  # The learner has corrected a helper in another cell.
        with quietly():
            for label, source in answer.sources:
                exec(compile_cell(label, source), notebook)
    warning = f"{unrun_edit} {answer.warning}".strip()
    return _card(check, verdict, warning, uses_reference=bool(_stand_ins(check, notebook)))


def _record_pass(check: StepCheck, notebook: dict[str, Any]) -> None:
    if progress.is_learners(notebook):
        unit, _ = _steps_up_to(check.name)
        record = progress.PassedStep(lab_version(current_course(), unit), name=check.name)
        progress.save_if_learners(record, notebook)


def _outline_with(check: StepCheck) -> UnitOutline:
    """Return the outline of the unit that has a step."""
    unit, _ = _steps_up_to(check.name)
    outline = outline_of(unit, needs_original=False)
    if all(task.check.name != check.name for task in outline.tasks):
        raise CourseError(
            f"No saved cell of the unit {unit.name!r} calls step({check.name!r}). Save its "
            "notebook, then run this cell again."
        )
    return outline


def _is_unwritten(check: StepCheck, notebook: Mapping[str, Any]) -> bool:
    executed = executed_cells(notebook)
    cells = [defining_cell(name, executed) for name in check.writes]
    return any(cell is None or unwritten(cell.source) for cell in cells)


def _stand_ins(check: StepCheck, notebook: Mapping[str, Any]) -> list[str]:
    """Return the names of a step that now stand for the reference code in the notebook."""
    installed = notebook.get(STAND_INS_VARIABLE, {}).get(check.name, {})
    return [name for name, value in installed.items() if notebook.get(name) is value]


def _is_message(value: object) -> bool:
    return isinstance(value, type) and issubclass(value, Message)


def _install_reference(check: StepCheck, notebook: dict[str, Any]) -> None:
    """Run a step's reference code, and copy all of its definitions into the notebook.

    All of them are needed, because the reference nodes know only their own message classes. But a
    message class that the notebook defines in the same way is shared, since other cells use it.
    """
    if len(_stand_ins(check, notebook)) == len(check.writes):
        return
    namespace = dict(notebook)
    reference_cell = Cell.parse("", sealed.step(check.name).code)
    definitions = Definitions(executed_cells(notebook))
    code = reference_cell.only(
        [
            statement
            for statement in reference_cell.statements
            if not _is_shared_message(statement, definitions, notebook)
        ]
    )
    try:
        exec(compile(code, REFERENCE_LABEL, "exec", dont_inherit=True), namespace)
    except Exception:
        return  # The learner has not run the cells above.
    new_definitions = {
        name: value for name, value in namespace.items() if value is not notebook.get(name)
    }
    notebook.update(new_definitions)
    stand_ins = {name: new_definitions[name] for name in check.writes if name in new_definitions}
    notebook.setdefault(STAND_INS_VARIABLE, {})[check.name] = stand_ins


def _is_shared_message(
    statement: Statement, definitions: Definitions, notebook: Mapping[str, Any]
) -> bool:
    """Return whether a statement defines a message class exactly as the notebook has done."""
    if not isinstance(statement.code, ast.ClassDef):
        return False
    value = notebook.get(statement.code.name)
    own_definition = definitions.last(statement.code.name)
    if own_definition is None or not _is_message(value):
        return False
    return own_definition.tree == statement.tree


# --- Judging


def _verdict(
    check: StepCheck,
    answer: TaskAnswer,
    sources: Sources,
    program: UnitProgram,
    notebook: dict[str, Any],
) -> StepVerdict:
    if problem := find_failed_cell(check.writes, executed_cells(notebook), notebook):
        return StepVerdict(problem, wrong=True)
    if _is_unwritten(check, notebook):
        names = join_names(check.writes)
        return StepVerdict(
            f"Your turn: write {names} in the cell above, run that cell, then run this one again."
        )
    if problem := answer.outdated or _definition_error(check, program):
        return StepVerdict(problem, wrong=True)

    failures = notebook.setdefault(FAILURES_VARIABLE, {}).setdefault(check.name, [])
    watch = TaskWatch()
    with watch.watching():
        # Nobody has played the challenges of a solved notebook.
        if check.repairs is not None and not sealed.solved():
            verdict = _face_attack(check, program, failures)
        else:
            verdict = _run_check(check, program, failures)
    if verdict.passed:
        sharing = shared_memory_in(check, sources, watch)
        return StepVerdict(sharing, wrong=True) if sharing else verdict
    own_code = [source for _, source in answer.sources]
    if mistake := find_mistake(own_code, verdict.message):
        return StepVerdict(sentence(mistake), wrong=True, remarks=verdict.remarks)
    if note := watch.note(own_code):
        return replace(verdict, remarks=(Remark(note), *verdict.remarks))
    return verdict


def _definition_error(check: StepCheck, program: UnitProgram) -> str:
    """Run the learner's definitions, and explain the exception that they raise, if any."""
    try:
        for name in check.writes:
            program.find(name)
    except Exception as error:
        return explain_exception(error, program)
    return ""


def _face_attack(
    check: StepCheck, program: UnitProgram, failures: list[EarlierFailure]
) -> StepVerdict:
    """Judge a repair by the learner's own attack, and if it survives that, by the step's check."""
    rematch = Rematch(check, program.find)
    replayed = rematch.replay_own_attacks()
    last_failure.remember(None)
    broken = StepVerdict(replayed.sentence, wrong=True, rematch=rematch, replayed=replayed)
    if replayed.kind == "works":
        return broken
    verdict = _run_check(check, program, failures)
    if not verdict.passed:
        # No live view follows, because it would show another run than the verdict's.
        if verdict.wrong and replayed.kind in ("stopped", "outdated"):
            remark = Remark(f"{replayed.headline}, but the check found this.")
            return replace(verdict, remarks=(remark, *verdict.remarks))
        return verdict
    if replayed.still_works:
        return broken
    # The live view takes the picture's place. If it has no attack to show, a remark says why.
    remarks = () if replayed.attempt else (Remark(replayed.sentence),)
    return replace(
        verdict,
        picture="",
        remarks=(*remarks, *verdict.remarks),
        rematch=rematch,
        replayed=replayed,
    )


def _run_check(
    check: StepCheck, program: UnitProgram, failures: list[EarlierFailure]
) -> StepVerdict:
    try:
        if isinstance(check.judged, Part):
            return _simulate(check, check.judged, program.find, failures)
        with noticing() as muted:
            verdict = _call(check, check.judged, program)
        return replace(verdict, remarks=(_MUTED_IN_SEARCH,)) if muted else verdict
    except Exception as error:
        return StepVerdict(explain_exception(error, program), wrong=True)


def _call(check: StepCheck, judged: Callable[..., Any], program: UnitProgram) -> StepVerdict:
    """Judge a step with its function."""
    try:
        feedback = judged(program.find)
    except Exception as error:
        message = explain_exception(error, program)
        if counterexample := counterexample_in(error):
            _name_protocol_of_failure(counterexample, check)
            last_failure.remember(counterexample, check.name)
            return StepVerdict(message, wrong=True, counterexample=counterexample)
        failing_trace = failing_trace_of(error)
        if failing_trace is not None:
            name_protocol(failing_trace, check.protocol)
            failing_trace.mark(len(failing_trace) - 1, message)
        return StepVerdict(message, wrong=True, picture=_folded_replay(failing_trace, None))
    if isinstance(feedback, str):
        return StepVerdict(feedback, passed=True)
    message, trace = feedback
    name_protocol(trace, check.protocol)
    return StepVerdict(message, passed=True, picture=_folded_replay(trace, check.focus))


def _name_protocol_of_failure(counterexample: Counterexample, check: StepCheck) -> None:
    """Give the step's protocol to a failing run that its function has made, and to its picture."""
    if check.protocol:
        name_protocol(counterexample.trace, check.protocol)
        counterexample.picture["drawn"] = counterexample.trace.drawn


def _simulate(
    check: StepCheck, part: Part, find: Callable[[str], Any], failures: list[EarlierFailure]
) -> StepVerdict:
    """Judge a step with its part. Its earlier `failures` are tried too, and then updated."""
    build = builder(find, check.writes[0])
    judge = Judge(build, nodes=check.writes, shrinking=check.shrinking, is_interactive=True)
    with noticing() as muted:
        result, retried = judge_again(part, judge, check.seeds, failures)
    remarks: tuple[Remark, ...] = (Remark(retried),) if retried else ()

    counterexample = result.counterexample
    if counterexample is not None:
        last_failure.remember(counterexample, check.name)
        one_run = f"Cluster({check.writes[0]}).run(1.0)"
        if note := output_note(muted, counterexample, one_run):
            remarks = (*remarks, Remark(note))
        return StepVerdict(
            verdict_sentence(counterexample),
            wrong=True,
            counterexample=counterexample,
            remarks=remarks,
        )
    if result.status:  # A run could not be decided.
        return StepVerdict(sentence(result.message), remarks=remarks)

    trace = part.run(build, check.seeds[0]).trace
    if is_worth_repeating(muted):
        with known_to_debugger():
            run_aloud(part.experiment(build), Plan(muted.seed if muted else check.seeds[0]))
    if muted.output:
        remarks = (*remarks, _OUTPUT_OF_ONE_RUN)
    message = check.tells(trace)  # It may mark the trace.
    picture = _folded_replay(trace, check.focus)
    return StepVerdict(message, passed=True, picture=picture, remarks=remarks)


# --- Showing the verdict


def _card(
    check: StepCheck, verdict: StepVerdict, warning: str, *, uses_reference: bool
) -> StepCard:
    footer = ""
    if uses_reference:
        names = escape(join_names(check.writes))
        footer = f"<p>Until it passes, the cells below use the reference {names}.</p>"

    hints = _hints_html(check, verdict)
    if verdict.counterexample is not None:
        body = story_html(
            verdict.counterexample,
            remarks=verdict.remarks,
            folded_hints=hints,
            after_edit=_AFTER_EDIT,
            footer=footer,
            is_for_beginner=True,
        )
    else:
        body = markup(
            _VERDICT_HTML,
            state=_css_class(verdict),
            passed=verdict.passed,
            message=with_code(verdict.message),
            remarks=[remark.html() for remark in verdict.remarks],
            hints=hints,
            picture=verdict.picture,
            footer=footer,
            # A rematch needs the room to fit on the same screen.
            guide=guide_html() if verdict.wrong and verdict.rematch is None else "",
        )
    html = verdict_html(f"{warning_html(warning)}{body}")
    card = StepCard(html, f"{warning}\n{verdict.message}".strip(), verdict.counterexample)
    if verdict.rematch is None or verdict.replayed is None:
        return card
    return _RepairCard(card, verdict.rematch, verdict.replayed)


def _css_class(verdict: StepVerdict) -> str:
    if verdict.passed:
        return "holds"
    return "violated" if verdict.wrong else ""


def _hints_html(check: StepCheck, verdict: StepVerdict) -> str:
    """Return the folded hints, from the one about this mistake to the reference code."""
    sealed_step = sealed.step(check.name)
    hints = []
    if verdict.counterexample is not None and verdict.counterexample.violation.hint:
        hints.append(ended(verdict.counterexample.violation.hint))
    if not verdict.passed:
        hints += sealed_step.hints
    html = markup(
        _HINTS_HTML,
        passed=verdict.passed,
        hints=[sealed.rendered(hint) for hint in hints],
        code=_from_first_definition(sealed_step.code, check.writes),
    )
    return str(html)


def _folded_replay(trace: Trace | None, focus: Focus | None) -> str:
    """Return a folded replay as HTML, or "" if nothing says what is worth seeing in the run."""
    if trace is None or (focus is None and not trace.marks):
        return ""
    replay = Replay(trace) if focus is None else Replay(trace, **vars(focus))
    return f"<details><summary>Watch it</summary>{replay.fragment()}</details>"


def _from_first_definition(code: str, names: Sequence[str]) -> str:
    """Return a cell's code from the first definition of one of these names onwards."""
    matches = [re.search(rf"^(class|(async )?def) {name}\b", code, re.MULTILINE) for name in names]
    start = min((match.start() for match in matches if match), default=0)
    return code[start:]
