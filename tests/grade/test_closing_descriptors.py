"""A confined process keeps only the file descriptors that it was given."""

import subprocess
import sys

import pytest

pytestmark = pytest.mark.usefixtures("sandbox")

PROGRAM = """
import os
from labkit.grade.confined import confine

for fd in range(3, 100):
    os.dup2(1, fd)
{preparation}
confine.close_all_except(4, 5, 9)
print([fd for fd in range(100) if os.path.exists(f"/proc/self/fd/{{fd}}")])
"""
PREPARATIONS = {
    # The first call closes nothing. It succeeds if the kernel has `close_range`.
    "in one call": "if confine.libc().syscall(436, 999, 999, 0) == 0: del os.closerange",
    "on a kernel without that call": "confine._CLOSE_RANGE = -1",
}


@pytest.mark.parametrize("way", PREPARATIONS)
def test_every_other_descriptor_is_closed(way: str) -> None:
    program = PROGRAM.format(preparation=PREPARATIONS[way])
    output = subprocess.check_output([sys.executable, "-c", program], text=True)
    assert output.strip() == "[0, 1, 2, 4, 5, 9]"
