"""PostgreSQL: a primary, and a replica that receives its write-ahead log and serves reads."""

from __future__ import annotations

import json
from contextlib import closing
from dataclasses import dataclass
from typing import Any, Literal

from labkit.errors import LabkitError
from labkit.testbed.engines.base import LOOPBACK, PATIENCE, Engine
from labkit.testbed.machine import Machine

LEVELS = ("read committed", "repeatable read", "serializable")
USER = "labkit"
# not serializable; a deadlock; read-only; not supported on a replica
REFUSALS = ("40001", "40P01", "25006", "0A000")
SETTINGS = (
    f"listen_addresses={LOOPBACK}",
    "unix_socket_directories=",
    # in the data folder, so that a killed server leaves nothing elsewhere
    "dynamic_shared_memory_type=mmap",
    # a crash here is never a power failure, and syncing a new data folder takes seconds
    "fsync=off",
    "shared_buffers=8MB",
    "deadlock_timeout=20ms",
    "wal_retrieve_retry_interval=200ms",
    "synchronous_standby_names=*",
    "synchronous_commit=local",  # so the replica is asynchronous, unless a connection asks for more
)


@dataclass(kw_only=True)
class Postgres(Engine):
    """The primary n1 and its read-only replica n2, without failover.

    The operations are "read" and "write" of a row, and "txn", whose value is a list of ["r", key,
    None] and ["w", key, value].

    isolation: "read committed", "repeatable read" or "serializable". synchronous: whether a commit
    waits until the replica has applied it (synchronous_commit = remote_apply). Raises LabkitError
    for another level.
    """

    name = "PostgreSQL"
    ids = ("n1", "n2")
    programs = ("postgres", "initdb", "pg_basebackup")
    library = "psycopg"
    elsewhere = (
        "/usr/lib/postgresql/*/bin",
        "/usr/pgsql-*/bin",
        "/opt/homebrew/opt/postgresql*/bin",
    )

    isolation: str = "read committed"
    synchronous: bool = False

    def __post_init__(self) -> None:
        if self.isolation not in LEVELS:
            raise LabkitError(
                f"unknown isolation level {self.isolation!r}: choose one of {', '.join(LEVELS)}"
            )

    def start(self, machine: Machine) -> None:
        self._password, self._ports = machine.password, {id: machine.port() for id in self.ids}
        machine.write("password", self._password)
        machine.write("passfile", f"*:*:*:{USER}:{self._password}")
        options = (
            "--auth=scram-sha-256",
            "--pwfile=password",
            "--no-sync",
            "--no-locale",
            "--encoding=UTF8",
        )
        machine.run("n1", "initdb", "--pgdata=n1", f"--username={USER}", *options)
        self._start_server(machine, "n1")
        machine.wait("n1", "accept connections", self._ask, "n1", "select 1")
        proxy = machine.proxy("n1", self._ports["n1"])
        primary = f"host={LOOPBACK} port={proxy} user={USER} passfile={machine.folder / 'passfile'}"
        machine.run(
            "n2",
            "pg_basebackup",
            "--pgdata=n2",
            f"--dbname={primary}",
            "--no-sync",
            "--checkpoint=fast",
        )
        machine.write("n2/standby.signal", "")
        self._start_server(machine, "n2", f"primary_conninfo={primary}")
        self._ask("n1", "create table registers (key text primary key, value text)")
        machine.wait("n2", "replicate a table", self._ask, "n2", "select count(*) from registers")

    def _start_server(self, machine: Machine, id: str, *settings: str) -> None:
        machine.start(
            id,
            "postgres",
            "-D",
            id,
            "-p",
            self._ports[id],
            *(f"--{one}" for one in SETTINGS + settings),
        )

    def _session(self, id: str, options: str = "") -> Any:
        import psycopg  # it never retries

        address = (
            f"host={LOOPBACK} port={self._ports[id]} dbname=postgres user={USER} sslmode=disable"
        )
        return psycopg.connect(
            address,
            password=self._password,
            options=options,
            connect_timeout=PATIENCE,
            autocommit=True,
        )

    def _ask(self, id: str, query: str) -> bool:
        """Execute a statement, and return whether it found a row."""
        with closing(self._session(id)) as session:
            return bool(session.execute(query).rowcount > 0)

    def connect(self, id: str) -> _Connection:
        level = self.isolation.replace(" ", r"\ ")
        commit = "remote_apply" if self.synchronous else "local"
        return _Connection(
            self._session(
                id, f"-c default_transaction_isolation={level} -c synchronous_commit={commit}"
            )
        )

    def outcome(self, error: Exception) -> Literal["fail", "info"] | None:
        import psycopg

        if getattr(error, "sqlstate", None) in REFUSALS:
            return "fail"
        return "info" if isinstance(error, psycopg.OperationalError) else None

    def leader(self) -> str:
        return "n1"


class _Connection:
    def __init__(self, session: Any):
        self._session = session

    def read(self, key: str, value: None) -> Any:
        row = self._session.execute("select value from registers where key = %s", [key]).fetchone()
        return row and json.loads(row[0])

    def write(self, key: str, value: Any) -> None:
        upsert = (
            "insert into registers values (%s, %s) on conflict (key) do update set value = "
            "excluded.value"
        )
        self._session.execute(upsert, [key, json.dumps(value)])

    def txn(self, key: None, value: list[list[Any]]) -> list[list[Any]]:
        if wrong := [step for step in value if step[0] not in ("r", "w")]:
            raise LabkitError(
                f'{wrong[0]!r} is not a step of a transaction: use ["r", key, None] or ["w", key, value]'
            )
        done = []
        with self._session.transaction():
            for f, row, written in value:
                if f == "w":
                    self.write(row, written)
                done.append([f, row, self.read(row, None) if f == "r" else written])
        return done

    def close(self) -> None:
        self._session.close()
