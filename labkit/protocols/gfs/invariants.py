"""Invariants of the Google File System (Ghemawat, Gobioff and Leung 2003, sections 2.7.1 and 4.3).

The master has the public attribute `files`, and chunk servers have `chunks` and `versions`. Clients push data to a
chunk server, and then ask it to write the data.
"""

from __future__ import annotations

from typing import Any

from labkit import Trace
from labkit.check import StablePeriod, Violation, events, events_with_state, show
from labkit.protocols.gfs.nodes.messages import MASTER, PAD

COPIES = 3
HEALED = 2.5  # seconds of calm, after which every chunk has its replicas again


def what_is_written_stays(trace: Trace) -> Violation | None:
    """Defined regions: once a write has succeeded, its data is at the same offset in every replica that the master does
    not consider stale."""
    pushed: dict[str, str] = {}
    asked: dict[tuple[Any, Any], dict[str, Any]] = {}
    written: dict[str, dict[int, str]] = {}  # handle: offset: data
    current: dict[str, int] = {}  # handle: its version, as the master has it
    for event, moment in events_with_state(trace, "invoke", "ok", "state"):
        if event.kind == "invoke":
            asked[event.node, event.id] = event.data
            if event.data["$"] == "Push":
                pushed[event.data["id"]] = event.data["data"]
            continue
        if event.kind == "ok":
            request = asked.get((event.node, event.id), {"$": ""})
            if request["$"] != "Write" or event.data.get("$") != "Written":
                continue
            written.setdefault(str(request["handle"]), {})[event.data["offset"]] = pushed[request["id"]]
            changed = list(moment.state)
        elif event.node == MASTER:
            current = event.data.get("versions", current)
            continue
        elif "chunks" in event.data or "versions" in event.data:
            changed = [str(event.node)]
        else:
            continue
        for server in changed:
            state = moment.state.get(server, {})
            if "chunks" not in state:
                continue
            for handle, version in state["versions"].items():
                if handle not in current or version < current[handle]:
                    continue
                for offset, data in written.get(handle, {}).items():
                    found = state["chunks"].get(handle, "")[offset : offset + len(data)]
                    if found != data:
                        has = show(found.replace(PAD, "")) if found.strip(PAD) else "nothing"
                        what = (
                            f"{show(data)} was written to chunk {handle}, and {server} has {has} there, "
                            f"though its version {version} is up to date"
                        )
                        return Violation.at(event, "What is written stays", what, server)
    return None


def every_chunk_is_safe(trace: Trace) -> Violation | None:
    """Liveness: after time for re-replication, every chunk of a file is on three servers."""
    since = StablePeriod.at_end(trace).stable_since()
    if since is None or trace.now < since + HEALED:
        return None
    states = trace.after(len(trace) - 1).state
    master = states.get(MASTER, {"files": {}, "versions": {}})
    held = {server: state["versions"] for server, state in states.items() if "chunks" in state}
    for handle in sorted(str(handle) for handles in master["files"].values() for handle in handles):
        version = master["versions"][handle]
        have = sorted(server for server, versions in held.items() if versions.get(handle, 0) >= version)
        if version and len(have) < COPIES:
            where = f"is only on {' and '.join(have)}" if have else "is gone"
            what = f"{trace.now - since:.1f} s after the last trouble, chunk {handle} {where}"
            return Violation.at_end(trace, "Every chunk is safe", what, *have)
    return None


def writes_succeed_again(trace: Trace) -> Violation | None:
    """Liveness: after the faults have ended, every client completes a write."""
    since = StablePeriod.at_end(trace).stable_since()
    if since is None or trace.now < since + HEALED:
        return None
    served = {event.node for event in events(trace, "ok") if event.time > since and event.data["$"] == "Written"}
    waiting = sorted({str(event.node) for event in events(trace, "invoke") if event.node not in served})
    if not waiting:
        return None
    what = f"no write of {waiting[0]} has succeeded in the {trace.now - since:.1f} s since the last trouble"
    return Violation.at_end(trace, "Writes succeed again", what)
