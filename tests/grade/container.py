"""Runs a command as in an ordinary container, where neither namespaces nor Landlock are available.

Usage: `python container.py COMMAND ...`
"""

import ctypes
import os
import platform
import struct
import sys

EPERM = 0x50001
ENOSYS = 0x50026
ALLOW = 0x7FFF0000
LOAD = 0x20
EQUAL = 0x15
ANY_BIT = 0x45
RETURN = 0x06
NEW_NAMESPACES = 0x7E020000  # the flags of clone
CLONE3 = 435
LANDLOCK = 444
UNSHARE_MOUNT_CLONE = {"x86_64": (272, 165, 56), "aarch64": (97, 40, 220)}


def command(*words: object) -> list[str]:
    """The command that runs `words` in the imitated container."""
    return [sys.executable, __file__, *map(str, words)]


def main() -> None:
    unshare, mount, clone = UNSHARE_MOUNT_CLONE[platform.machine()]
    steps = [(LOAD, 0, 0, 0)]
    for call, answer in {unshare: EPERM, mount: EPERM, CLONE3: ENOSYS, LANDLOCK: ENOSYS}.items():
        steps += [(EQUAL, 0, 1, call), (RETURN, 0, 0, answer)]
    steps += [
        (EQUAL, 0, 3, clone),
        (LOAD, 0, 0, 16),
        (ANY_BIT, 0, 1, NEW_NAMESPACES),
        (RETURN, 0, 0, EPERM),
    ]
    steps.append((RETURN, 0, 0, ALLOW))
    program = ctypes.create_string_buffer(b"".join(struct.pack("=HBBI", *step) for step in steps))
    libc = ctypes.CDLL(None)
    libc.prctl(38, 1, 0, 0, 0)  # PR_SET_NO_NEW_PRIVS
    # PR_SET_SECCOMP
    assert libc.prctl(22, 2, struct.pack("@HP", len(steps), ctypes.addressof(program)), 0, 0) == 0
    os.execvp(sys.argv[1], sys.argv[1:])


if __name__ == "__main__":
    main()
