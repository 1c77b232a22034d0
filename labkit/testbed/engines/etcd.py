"""etcd: three members that replicate a key-value store with Raft."""

from __future__ import annotations

import json
import secrets
from contextlib import closing, suppress
from dataclasses import dataclass
from typing import Any, Literal

from labkit.testbed.engines.base import LIBRARY_TIMEOUT, LOOPBACK, Engine
from labkit.testbed.machine import Machine

ANY_KEY = "eA=="  # "x" in base64, as etcd's HTTP API requires


@dataclass(kw_only=True)
class Etcd(Engine):
    """Three etcd members with the default timers. The operations are "read" and "write" of a key.

    Args:
        serializable: Whether a member answers reads from its own copy, without asking a quorum.
    """

    name = "etcd"
    programs = ("etcd",)
    library = "etcd3gw"

    serializable: bool = False

    def start(self, machine: Machine) -> None:
        self._ports = {id: machine.port() for id in self.ids}
        self._token = ""
        peer_ports = {id: machine.port() for id in self.ids}
        proxy_urls = {id: _url(machine.proxy(id, port)) for id, port in peer_ports.items()}
        machine.write("token.key", secrets.token_hex(32))
        for id in self.ids:
            options = {
                "name": id,
                "data-dir": id,
                "listen-client-urls": _url(self._ports[id]),
                "advertise-client-urls": _url(self._ports[id]),
                "listen-peer-urls": _url(peer_ports[id]),
                "initial-advertise-peer-urls": proxy_urls[id],
                "initial-cluster": ",".join(
                    f"{member}={url}" for member, url in proxy_urls.items()
                ),
                # Unlike etcd's default tokens, a JWT is valid on every member and after a restart.
                "auth-token": "jwt,priv-key=token.key,sign-method=HS256,ttl=24h",
                "bcrypt-cost": 4,  # the minimum, for a quick start; the password is random
            }
            machine.start(id, "etcd", *(f"--{name}={value}" for name, value in options.items()))
        self._require_password(machine)
        for id in self.ids:
            machine.wait(id, "serve a read", self._read_any_key, id)

    def _read_any_key(self, id: str) -> Any:
        return self._post(id, "kv/range", {"key": ANY_KEY})

    def _require_password(self, machine: Machine) -> None:
        """Turn on authentication, so that other users of this computer cannot reach the cluster."""
        user = {"name": "root", "password": machine.password}
        role = {"user": "root", "role": "root"}
        post = self._post_idempotently
        machine.wait("n1", "elect a leader", self.leader)
        machine.wait("n1", "create a user", post, "auth/user/add", user)
        machine.wait("n1", "grant a role", post, "auth/user/grant", role)
        machine.wait("n1", "require a password", post, "auth/enable", {})
        reply = machine.wait("n1", "accept the password", post, "auth/authenticate", user)
        self._token = reply["token"]

    def _post_idempotently(self, path: str, fields: dict[str, str]) -> Any:
        """Post to n1, and succeed too if an earlier attempt timed out but still took effect."""
        try:
            return self._post("n1", path, fields)
        except Exception as error:
            detail = str(getattr(error, "detail_text", ""))
            already_enabled = path == "auth/enable" and "user name is empty" in detail
            if already_enabled or "already exists" in detail:
                return True
            raise

    def _post(self, id: str, path: str, fields: dict[str, str]) -> Any:
        with closing(self.connect(id, timeout=1)) as connection:
            return connection.client.post(connection.client.get_url(path), json=fields)

    def connect(self, id: str, timeout: float = LIBRARY_TIMEOUT) -> _Connection:
        """Connect to a member. Requests fail after `timeout` seconds, and are never retried."""
        from etcd3gw import Etcd3Client

        client = Etcd3Client(LOOPBACK, self._ports[id], timeout=timeout, api_path="/v3/")
        client.session.trust_env = False  # an HTTP proxy must not see the token
        if self._token:
            client.session.headers["Authorization"] = self._token
        return _Connection(client, self.serializable)

    def outcome(self, error: Exception) -> Literal["fail", "info"] | None:
        from etcd3gw.exceptions import Etcd3Exception
        from requests import RequestException

        if not isinstance(error, Etcd3Exception | RequestException):
            return None
        was_refused = "Failed to establish a new connection" in str(
            getattr(error, "detail_text", "")
        )
        # After "leader changed" or "timed out", a write may still be committed.
        return "fail" if was_refused else "info"

    def leader(self) -> str | None:
        from etcd3gw.exceptions import Etcd3Exception

        leader_claims = []  # (term, id) of each member that believes it is the leader
        for id in self.ids:
            with suppress(Etcd3Exception):
                status = self._post(id, "maintenance/status", {})
                if status.get("leader") == status["header"]["member_id"]:
                    leader_claims.append((int(status["raftTerm"]), id))
        return max(leader_claims)[1] if leader_claims else None


class _Connection:
    def __init__(self, client: Any, serializable: bool):
        self.client = client
        self._serializable = serializable

    def read(self, key: str, value: None) -> Any:
        values = self.client.get(key, serializable=self._serializable)
        return json.loads(values[0]) if values else None

    def write(self, key: str, value: Any) -> None:
        self.client.put(key, json.dumps(value))

    def close(self) -> None:
        self.client.session.close()


def _url(port: int) -> str:
    return f"http://{LOOPBACK}:{port}"
