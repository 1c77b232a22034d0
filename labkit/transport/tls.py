"""Mutual TLS between nodes, for authentication and encryption.

Connections use TLS 1.3. Both sides present a certificate that the cluster's own authority has
signed, and whose subject alternative name is the node's id. A node that claims any other id is
refused. A node needs a directory with `ca.pem`, `<id>.pem` and `<id>.key`, which
`labkit certificates` creates.
"""

from __future__ import annotations

import ssl
from pathlib import Path
from typing import Any

from labkit.errors import LabkitError


class Tls:
    """The certificates of one node, from a directory.

    Raises LabkitError if one of the files is missing or cannot be loaded.
    """

    def __init__(self, directory: str | Path, id: str):
        self._directory = Path(directory)
        self._id = id
        self._server_context = self._make_context(ssl.PROTOCOL_TLS_SERVER)
        self._client_context = self._make_context(ssl.PROTOCOL_TLS_CLIENT)

    def server(self) -> ssl.SSLContext:
        """Return the context for connections that this node accepts."""
        return self._server_context

    def client(self) -> ssl.SSLContext:
        """Return the context for connections that this node dials."""
        return self._client_context

    def _make_context(self, side: ssl._SSLMethod) -> ssl.SSLContext:
        context = ssl.SSLContext(side)
        context.minimum_version = ssl.TLSVersion.TLSv1_3
        # A certificate names a node and not a host, so the endpoint checks it, on both sides.
        context.check_hostname = False
        context.verify_mode = ssl.CERT_REQUIRED

        authority = self._directory / "ca.pem"
        certificate = self._directory / f"{self._id}.pem"
        key = self._directory / f"{self._id}.key"
        for path in (authority, certificate, key):
            if not path.is_file():
                raise LabkitError(
                    f"{path} does not exist: `labkit certificates {self._directory} {self._id}` "
                    "creates certificates"
                )
        try:
            context.load_verify_locations(authority)
            context.load_cert_chain(certificate, key)
        except (ssl.SSLError, OSError) as error:
            raise LabkitError(
                f"the certificates of {self._id} in {self._directory} cannot be used: {error}"
            ) from None
        return context


def names_in(certificate: dict[str, Any] | None) -> list[str]:
    """Return the node ids in a certificate, which has the form that `getpeercert` returns."""
    return [name for kind, name in (certificate or {}).get("subjectAltName", ()) if kind == "DNS"]
