"""Operations that a simulated node must not use. Each raises an error that names the alternative.

`UNSUPPORTED_LOOP_METHODS` lists the methods of asyncio's loop that need the operating system. Calls
that bypass the loop (`time.sleep`, threads, sockets, subprocesses, files) are intercepted, and
refused if they come from a node's code. An audit hook (PEP 578) would catch a little more, but
would slow down every call of `id`, and the creation of every future.
"""

from __future__ import annotations

import builtins
import functools
import importlib
import sys
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple, NoReturn

from labkit.engine.data.coroutines import SECOND_LOOP_ADVICE
from labkit.engine.stdlib import retyping
from labkit.engine.stdlib.callers import (
    calling_process,
    is_library,
    is_writing_log,
    simulated_process,
)
from labkit.engine.stdlib.interception import (
    Function,
    Functions,
    patch_by_name,
    real_function,
    retyped,
)
from labkit.engine.stdlib.patches import Patch
from labkit.errors import LabkitError

_SOCKETS_ADVICE = (
    "nodes communicate with self.send and self.call; to run them on real sockets, use "
    "labkit.transport"
)
_PROGRAMS_ADVICE = "a simulated node cannot start programs"
_ADDRESSES_ADVICE = "nodes are identified by their ids, not by addresses"
_SIGNALS_ADVICE = "a simulated node receives no signals; crash it with cluster.crash"
_FILES_ADVICE = "a simulated node has no access to real pipes or files; store data in self.disk"
_THREADS_ADVICE = "use asyncio.create_task; asyncio.to_thread runs immediately"
_INTERPRETERS_ADVICE = (
    "it would have the real clock and real random numbers; call the function directly"
)
_SLEEP_ADVICE = (
    "it would block the whole simulation without advancing virtual time; use await "
    "self.sleep(seconds)"
)
_WAIT_ADVICE = (
    "it would block the whole simulation; use asyncio.Event, asyncio.Queue or asyncio.Semaphore"
)
_INPUT_ADVICE = "a node gets its input in messages; send one with cluster.client"
_IDENTITY_ADVICE = "all nodes share one real process; use self.id"
_CPU_TIME_ADVICE = "a step takes no virtual time; use time.monotonic"
_NUMPY_ADVICE = (
    "all nodes and runs would share it; create a generator in start, with "
    "numpy.random.default_rng()"
)

_SOCKET_METHODS = (
    "create_connection", "create_server", "start_tls",
    "create_unix_connection", "create_unix_server", "connect_accepted_socket",
    "add_reader", "add_writer", "remove_reader", "remove_writer",
    "sock_accept", "sock_connect", "sock_sendall", "sock_sendfile", "sock_sendto",
    "sock_recv", "sock_recv_into", "sock_recvfrom", "sock_recvfrom_into",
)  # fmt: skip

# Maps the name of a method to the advice in its error message.
UNSUPPORTED_LOOP_METHODS = {
    **dict.fromkeys(_SOCKET_METHODS, _SOCKETS_ADVICE),
    **dict.fromkeys(("connect_read_pipe", "connect_write_pipe", "sendfile"), _FILES_ADVICE),
    **dict.fromkeys(("subprocess_exec", "subprocess_shell"), _PROGRAMS_ADVICE),
    **dict.fromkeys(("getaddrinfo", "getnameinfo"), _ADDRESSES_ADVICE),
    **dict.fromkeys(("add_signal_handler", "remove_signal_handler"), _SIGNALS_ADVICE),
    "create_datagram_endpoint": (
        "use self.send: like a datagram, a message may be lost, duplicated or reordered"
    ),
    "call_soon_threadsafe": "a node is simulated in one thread; use call_soon",
    "set_default_executor": (
        "there are no threads; run_in_executor and to_thread run the function immediately"
    ),
    "set_task_factory": (
        "labkit numbers the tasks, so that runs are deterministic; to start a task at once, pass "
        "eager_start=True to create_task"
    ),
    "set_exception_handler": "an uncaught exception crashes the node; catch it where it is raised",
    "stop": (
        "the loop belongs to the whole cluster; return from start, or crash the node with "
        "cluster.crash"
    ),
    "run_forever": "use cluster.run(seconds)",
    "run_until_complete": f"its event loop is already running; {SECOND_LOOP_ADVICE}",
}


def refusal(description: str, advice: str) -> LabkitError:
    """Return the error for something that a node cannot do."""
    return LabkitError(f"{description} is not possible in a simulated node: {advice}")


def refuse_unsupported(loop_class: type) -> type:
    """Decorate the loop's class with the `UNSUPPORTED_LOOP_METHODS`, which raise LabkitError."""
    for name, advice in UNSUPPORTED_LOOP_METHODS.items():
        setattr(loop_class, name, _make_refusing_method(name, advice))
    return loop_class


def _make_refusing_method(name: str, advice: str) -> Callable[..., Any]:
    def refuse(self: Any, *args: Any, **options: Any) -> NoReturn:
        raise refusal(name, advice)

    refuse.__name__ = name
    return refuse


def refuse_interpreter_pool(executor: Any) -> None:
    """Raise LabkitError for an `InterpreterPoolExecutor`, whose functions would share no memory."""
    module = sys.modules.get("concurrent.futures.interpreter")
    if module is not None and isinstance(executor, module.InterpreterPoolExecutor):
        raise refusal("using a subinterpreter", _INTERPRETERS_ADVICE)


# --- calls that bypass the loop


def _in_any_node(*args: Any, **options: Any) -> bool:
    """Refuse also on a real network, where the nodes still share one thread and its loop."""
    return calling_process() is not None


def _in_simulated_node(*args: Any, **options: Any) -> bool:
    return simulated_process() is not None


def _if_it_blocks(condition: Any, timeout: float | None = None) -> bool:
    return (timeout is None or timeout > 0) and _in_simulated_node()


def _for_database_file(database: Any = None, *args: Any, **options: Any) -> bool:
    return database != ":memory:" and _in_simulated_node()


def _unless_for_log(*args: Any, **options: Any) -> bool:
    """Let a log's handler open and rotate its file. It would swallow the error, and the record."""
    return _in_simulated_node() and not is_writing_log()


def _unless_time_zone(file: Any = None, *args: Any, **options: Any) -> bool:
    """Let `ZoneInfo` read its database. It is compiled, so `callers` sees no frame of it."""
    folders = getattr(sys.modules.get("zoneinfo"), "TZPATH", ())
    is_time_zone = isinstance(file, str) and file.startswith(folders)
    return not is_time_zone and _unless_for_log()


def _outside_libraries(*args: Any, **options: Any) -> bool:
    """Let libraries through: `logging`, for example, asks for the process id of every record."""
    return _in_simulated_node() and not is_library(sys._getframe(2))  # Frame 1 is the wrapper.


class _Bypass(NamedTuple):
    """Functions of `owner` that reach the operating system without going through the loop.

    Attributes:
        owner: The dotted name of a module or a class.
        is_refused: Receives the arguments of a call, and decides whether to refuse it.
    """

    owner: str
    names: tuple[str, ...]
    description: str
    advice: str
    is_refused: Callable[..., bool] = _in_any_node

    def wrap(self, real: Function) -> Function:
        """Return a function that raises if the call is refused, and otherwise calls `real`."""

        @functools.wraps(real)
        def call_unless_refused(*args: Any, **options: Any) -> Any:
            if self.is_refused(*args, **options):
                raise refusal(self.description, self.advice)
            return real(*args, **options)

        return call_unless_refused


_THREAD_FUNCTIONS = ("start_new_thread", "start_joinable_thread")
_PROGRAM_FUNCTIONS = ("system", "posix_spawn", "posix_spawnp", "execv", "execve", "forkpty")
_FILE_FUNCTIONS = (
    "open", "stat", "listdir", "scandir", "mkdir", "rmdir", "remove", "unlink", "rename", "replace",
    "statx", "posix_openpt",
)  # fmt: skip
_INTERPRETER_FUNCTIONS = ("create", "call", "exec", "run_func", "run_string")
_HOST_LOOKUPS = ("getaddrinfo", "gethostbyname", "gethostbyaddr")

_BYPASSES = [
    _Bypass("time", ("sleep",), "time.sleep", _SLEEP_ADVICE),
    _Bypass("_thread", _THREAD_FUNCTIONS, "starting a thread", _THREADS_ADVICE),
    _Bypass(
        "_interpreters", _INTERPRETER_FUNCTIONS, "using a subinterpreter", _INTERPRETERS_ADVICE
    ),
    _Bypass("asyncio", ("new_event_loop",), "a second event loop", SECOND_LOOP_ADVICE),
    _Bypass("socket.socket", ("__init__",), "a real socket", _SOCKETS_ADVICE),
    _Bypass("subprocess.Popen", ("__init__",), "starting a program", _PROGRAMS_ADVICE),
    _Bypass("os", _PROGRAM_FUNCTIONS, "starting a program", _PROGRAMS_ADVICE),
    _Bypass("os", ("fork",), "os.fork", _PROGRAMS_ADVICE),
    # `multiprocessing` uses this module.
    _Bypass("_posixsubprocess", ("fork_exec",), "starting a program", _PROGRAMS_ADVICE),
    # `Event`, `Semaphore`, `queue.Queue` and the futures of `concurrent` all wait on a condition.
    _Bypass("threading.Condition", ("wait",), "waiting for a thread", _WAIT_ADVICE, _if_it_blocks),
    _Bypass("select", ("select",), "select.select", _SLEEP_ADVICE, _in_simulated_node),
    _Bypass("os", ("timerfd_create",), "os.timerfd_create", _SLEEP_ADVICE, _in_simulated_node),
    _Bypass("socket", _HOST_LOOKUPS, "looking up a host", _ADDRESSES_ADVICE, _in_simulated_node),
    _Bypass("signal", ("alarm",), "signal.alarm", _SIGNALS_ADVICE, _in_simulated_node),
    _Bypass("builtins", ("input",), "input", _INPUT_ADVICE, _in_simulated_node),
    _Bypass("io", ("open",), "using a file", _FILES_ADVICE, _unless_time_zone),
    _Bypass("os", _FILE_FUNCTIONS, "using a file", _FILES_ADVICE, _unless_for_log),
    _Bypass("_sqlite3", ("connect",), "using a file", _FILES_ADVICE, _for_database_file),
    _Bypass("os", ("times",), "os.times", _CPU_TIME_ADVICE, _in_simulated_node),
    _Bypass("os", ("getpid",), "os.getpid", _IDENTITY_ADVICE, _outside_libraries),
    _Bypass("socket", ("gethostname",), "socket.gethostname", _IDENTITY_ADVICE, _outside_libraries),
]
_WRAPS = {f"{bypass.owner}.{name}": bypass.wrap for bypass in _BYPASSES for name in bypass.names}
_FUNCTIONS = Functions(_WRAPS)


def patches() -> list[Patch]:
    """Return the patches that intercept the `_BYPASSES`."""
    return _FUNCTIONS.patches()


def patches_for_a_run() -> Iterator[Patch]:
    """Yield the patches for the host's own `input` and `sleep`, and for NumPy if it is imported."""
    # A Jupyter kernel and Pyodide install functions that never call the real ones.
    if builtins.input is not real_function("builtins.input"):
        yield patch_by_name("builtins.input", _WRAPS["builtins.input"])
    if sys.platform == "emscripten":
        yield patch_by_name("time.sleep", _WRAPS["time.sleep"])

    # Functions such as `numpy.random.rand` are compiled methods of one generator, whose lock is the
    # only Python object that they all use.
    if sys.modules.get("numpy") is not None and retyping.is_possible():
        lock = importlib.import_module("numpy.random.mtrand")._rand._bit_generator.lock
        yield retyped(lock, _class_that_refuses_nodes(lock.__class__))


@functools.cache
def _class_that_refuses_nodes(lock_class: type) -> type:
    def enter(lock: Any) -> None:
        if _in_simulated_node():
            raise refusal("using NumPy's global random generator", _NUMPY_ADVICE)
        lock.acquire()

    return retyping.subclass(lock_class, {"__enter__": enter})
