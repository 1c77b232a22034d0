"""`python -m labkit`, for an installation whose commands are not on the `PATH`."""

from labkit.cli import main

if __name__ == "__main__":
    main(prog_name="labkit")
