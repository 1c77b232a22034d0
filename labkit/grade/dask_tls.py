"""Keeps one broken TLS connection from ending all others of its process, as a `--preload` of Dask.

Python leaves a connection's error in OpenSSL's queue, and then reports it for healthy connections
(https://github.com/python/cpython/issues/148594). A scheduler would drop all of its workers.
"""

import ssl
from contextlib import suppress
from typing import Any

_SPARE_CONTEXT = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)


def _forget_errors() -> None:
    """Empty this thread's queue of errors. `ssl` has no call for that, but this failure does it."""
    with suppress(ssl.SSLError):
        _SPARE_CONTEXT.set_ciphers("")


class _IndependentSocket(ssl.SSLSocket):
    """A TLS socket that does not see the errors of others."""

    def do_handshake(self, *arguments: Any, **options: Any) -> None:
        _forget_errors()
        super().do_handshake(*arguments, **options)

    def read(self, *arguments: Any, **options: Any) -> Any:
        _forget_errors()
        return super().read(*arguments, **options)

    def send(self, *arguments: Any, **options: Any) -> int:
        _forget_errors()
        return super().send(*arguments, **options)


def dask_setup(server: object = None) -> None:
    """Make this process's later TLS connections independent. Dask calls this with its server."""
    ssl.SSLContext.sslsocket_class = _IndependentSocket
