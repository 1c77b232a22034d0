# Installed as a startup file of IPython, so that a kernel can explain a restart.
#
# After a restart no cell has imported labkit, and even `step` is undefined. This file does nothing
# outside the folder of a course, and imports labkit only when a cell fails. It has no docstring,
# because that would become the `__doc__` of every notebook.
# ruff: noqa: D100


def _start_labkit() -> None:
    import sys
    from importlib.machinery import ModuleSpec
    from importlib.util import module_from_spec
    from pathlib import Path

    from IPython import get_ipython

    def show_error(*arguments: object, **options: object) -> None:
        from labkit.course import skipped_cells

        skipped_cells.show_error(*arguments, **options)  # type: ignore[arg-type]

    def print_advice(result: object) -> None:
        if skipped_cells := sys.modules.get("labkit.course.skipped_cells"):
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
    _start_labkit()
del _start_labkit  # IPython runs this file in the notebook's namespace.
