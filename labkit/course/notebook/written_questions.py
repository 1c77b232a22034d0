"""A lab's written questions as a learner meets them in a new source file, and in `submit`."""

from contextlib import suppress
from pathlib import Path

from labkit.catalog import CourseError, Lab
from labkit.course.files.manifest import original_files
from labkit.course.files.work import short_path
from labkit.course.notebook.briefing import plain
from labkit.course.notebook.saved_answers import read_saved, saved_files
from labkit.course.program.written_answers import Questionnaire
from labkit.course.program.written_comments import block
from labkit.engine.trace.descriptions import join_names


def _questionnaire_of(lab: Lab) -> Questionnaire:
    """Return a lab's written questions as they were handed out, whatever the learner has edited."""
    original = original_files(lab.root).get(lab.notebook)
    return Questionnaire([original if original and original.is_file() else lab.notebook])


def blocks_for_new_file(lab: Lab) -> str:
    """Return the end of a new file: each question, with the learner's last saved answer."""
    questionnaire = _questionnaire_of(lab)
    if not questionnaire.questions:
        return ""
    answers: dict[str, str] = {}
    for file in reversed(saved_files(lab)):
        with suppress(OSError, CourseError):
            answers |= questionnaire.answers_in(read_saved(file, lab))
    return "".join(
        f"\n\n{block(name, plain(question), answers.get(name, ''))}\n"
        for name, question in questionnaire.questions.items()
    )


def unanswered_notes(lab: Lab, file: Path) -> list[str]:
    """Return a note for each question that a saved notebook or source file does not answer."""
    questionnaire = _questionnaire_of(lab)
    unanswered = list(questionnaire.questions)
    if unanswered:
        with suppress(OSError, CourseError):
            answers = questionnaire.answers_in(read_saved(file, lab))
            unanswered = [name for name in unanswered if name not in answers]
    file_name = short_path(file, lab.root)
    return [
        f"the saved {file_name} has no answer to the written question `{name}`"
        for name in unanswered
    ]


def advice_for_kept_file(lab: Lab) -> str:
    """Return what follows the advice to hand in a copy of earlier code, or ""."""
    lines = [f"`# written: {name}`" for name in _questionnaire_of(lab).questions]
    if not lines:
        return ""
    return f" First put your written answers into it, as comments below {join_names(lines)}."
