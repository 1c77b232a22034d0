"""What `debug` shows of processes in shared memory, which have no messages or timers to choose."""

from __future__ import annotations

from labkit.errors import LabkitError
from labkit.shared_memory import Execution, play


def execution_before(execution: Execution, step: int | None) -> Execution:
    """Return an `execution` up to just before a `step`, or all of it, and say how to vary it.

    Raises:
        LabkitError: There is no such step.
    """
    if step is not None:
        step_count = len(execution.schedule)
        if type(step) is not int or not 1 <= step <= step_count:
            raise LabkitError(
                f"there is no step {step!r}: this run has the steps 1 to {step_count}"
            )
        schedule = execution.schedule[: step - 1]
        execution = play(
            execution.program, execution.n, schedule, inputs=execution.inputs, **execution.options
        )

    options = {"inputs": execution.inputs, **execution.options}
    arguments = [execution.program.__name__, str(execution.n), str(list(execution.schedule))]
    arguments += [f"{name}={value!r}" for name, value in options.items()]
    print(
        "Processes in shared memory have no live cluster. This is their execution, whose `memory` "
        "and `locals` you can inspect. To try another order of steps, change the list in\n\n"
        f"    from labkit.shared_memory import play\n    play({', '.join(arguments)})"
    )
    return execution
