# `labkit start` names this file in `PYTHONSTARTUP`, so that its kernels can explain a restart.
#
# After a restart no cell has imported labkit, and even `step` is undefined. This file adds nothing
# outside the folder of a course, and imports labkit only when a cell fails. It has no docstring,
# because that would become the `__doc__` of every notebook.
# ruff: noqa: D100


# Holds the value that `PYTHONSTARTUP` had before `labkit start` replaced it.
USER_STARTUP_VARIABLE = "LABKIT_USER_PYTHONSTARTUP"


def _run_user_startup() -> None:
    """Restore the user's own `PYTHONSTARTUP`, and run that file."""
    import os
    import sys
    from pathlib import Path

    own_file = Path(os.environ.pop("PYTHONSTARTUP", ""))
    # IPython puts this file's folder first, where its modules would hide the user's.
    if sys.path[:1] == [str(own_file.parent)]:
        del sys.path[0]

    user_startup = os.environ.pop(USER_STARTUP_VARIABLE, "")
    if not user_startup:
        return
    os.environ["PYTHONSTARTUP"] = user_startup
    file = Path(user_startup).expanduser()
    if not file.is_file():
        return

    globals()["__file__"] = str(file)
    sys.path.insert(0, str(file.parent))  # as IPython does
    try:
        exec(compile(file.read_bytes(), file, "exec"), globals())
    finally:
        sys.path.remove(str(file.parent))


def _start_labkit() -> None:
    import sys
    from importlib.machinery import ModuleSpec
    from importlib.util import find_spec, module_from_spec
    from pathlib import Path

    # JupyterLab's terminals, and the kernels of other environments, inherit the variable too.
    if "IPython" not in sys.modules or find_spec("labkit") is None:
        return
    from IPython import get_ipython

    def show_error(*arguments: object, **options: object) -> None:
        from labkit.course.program import skipped_cells

        skipped_cells.show_error(*arguments, **options)  # type: ignore[arg-type]

    def print_advice(result: object) -> None:
        if skipped_cells := sys.modules.get("labkit.course.program.skipped_cells"):
            skipped_cells.print_advice(shell, result)

    shell = get_ipython()  # type: ignore[no-untyped-call]
    try:
        folders = (Path.cwd(), *Path.cwd().parents)
        roots = [folder for folder in folders if (folder / "course.toml").is_file()]
    except OSError:
        return  # The working directory has been deleted, or may not be searched.
    if not roots:
        return

    # The first cell after a restart may import the course's code before `labkit.course`.
    for name in ("exercises", "notebooks"):
        package = module_from_spec(ModuleSpec(name, None, is_package=True))
        package.__path__ = [str(roots[0] / name)]
        sys.modules.setdefault(name, package)

    if not shell.custom_exceptions:
        shell.set_custom_exc((Exception, KeyboardInterrupt), show_error)
        shell.events.register("post_run_cell", print_advice)


if __name__ == "__main__":
    try:
        _start_labkit()
        _run_user_startup()
    finally:
        # IPython runs this file in the notebook's namespace.
        del USER_STARTUP_VARIABLE, _start_labkit, _run_user_startup
