"""From patches, the player's modules rebuild the values that whole copies give. In Node.js."""

import json
import random
from collections import deque
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

from labkit import Cluster, Node
from labkit.engine.trace.patch_column import with_patch_column
from labkit.engine.trace.trace import Trace
from labkit.view.big_integers import with_big_integers
from tests.harness.frontend import run_with_frontend
from tests.harness.patches import force_patches

pytestmark = pytest.mark.usefixtures("nodejs", "slow")

ODD_NAMES = ["__proto__", "constructor", "toString", "length", "value", "set", "", "-1", "01"]
KEYS = [*ODD_NAMES, *(f"k{number}" for number in range(20))]
CHARACTERS = "ab é\n😀𝄞\ud800"

# Reads the cases, and fails at the first value that differs.
COMPARE = """
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { BigInteger, isCollection, restoreBigIntegers } from "./frontend/base/big_integers.js";
import { Version } from "./frontend/data/patches.js";
import { Trace } from "./frontend/data/trace.js";
import { alignBatch } from "./frontend/live/port.js";

const { header, run, fork, shared, counts, ignoresOrder } = JSON.parse(readFileSync("cases.json"));

const exact = (value) =>
  JSON.stringify(value, (_, item) => {
    if (item instanceof BigInteger) return `big ${item.toString()}`;
    if (!ignoresOrder || !isCollection(item) || Array.isArray(item)) return item;
    return Object.fromEntries(Object.keys(item).sort().map((key) => [key, item[key]]));
  });

function assertSame(actual, expected, label) {
  if (actual === expected) return;
  const index = actual.split("").findIndex((character, i) => character !== expected[i]);
  const excerpt = (text) => text.slice(Math.max(0, index - 100), index + 100);
  assert.fail(`${label}\\n${excerpt(actual)}\\n${excerpt(expected)}`);
}

function load(header, messages, prefix) {
  const trace = new Trace(header);
  if (prefix) trace.append(prefix);
  for (const message of messages) {
    restoreBigIntegers(message);
    const { read } = Version.prototype;
    Version.prototype.read = function () {
      const value = read.call(this);
      assert.ok(typeof value === "string" && value.length < 300, "a needless rebuild");
      return value;
    };
    trace.append(message.columns, undefined, alignBatch(trace, message).skip);
    trace.world(trace.length);
    Version.prototype.read = read;
    exact([...trace.world(trace.length).nodes]); // A live view draws between two messages.
  }
  return trace;
}

function compare(trace, whole, counts, label) {
  assert.equal(trace.length, whole.length, label);
  assert.deepEqual(trace.attributes, whole.attributes, label);
  assert.deepEqual(trace.roleSpans, whole.roleSpans, label);
  for (const count of counts.filter((count) => count <= whole.length)) {
    const [actual, expected] = [trace, whole].map((run) => exact([...run.world(count).nodes]));
    assertSame(actual, expected, `${label}: the world after ${count} events`);
  }
  for (const [seq, data] of whole.data.entries()) {
    assertSame(exact(trace.data[seq]), exact(data), `${label}: event ${seq}`);
  }
}

const whole = load(header, run.whole);
compare(load(header, run.replay), whole, counts, "replay");
compare(load(header, run.replay), whole, counts, "a second player of the replay");
const live = load(header, run.live);
const forked = load(header, fork.live, live.columns(shared));
compare(forked, load(header, fork.whole), counts, "fork");
compare(live, whole, counts, "live");

// The player also keeps a disk of many keys as patches, which `whole` therefore cannot vouch for.
const disks = Object.fromEntries(header.nodes.map((id) => [id, {}]));
for (const [seq, kind] of whole.kind.entries()) {
  if (kind !== "disk" && kind !== "damage") continue;
  const [id, data] = [whole.node[seq], whole.data[seq]];
  disks[id] = { ...disks[id], ...(kind === "disk" ? data : data.disk) };
  assertSame(exact(live.world(seq + 1).nodes.get(id).disk), exact(disks[id]), `disk at ${seq}`);
}
"""


def new_value(rng: random.Random, depth: int = 0) -> Any:
    match rng.randrange(8 if depth < 2 else 5):
        case 0:
            return rng.choice([None, True, 0.5, 0, ""])
        case 1:
            return rng.choice([1, -1]) * (2**60 + rng.randrange(9))
        case 2:
            return "".join(rng.choices(CHARACTERS, k=rng.randrange(9)))
        case 3 | 4:
            return rng.randrange(100)
        case 5 | 6:
            return [new_value(rng, depth + 1) for _ in range(rng.randrange(4))]
        case _:
            return {rng.choice(KEYS): new_value(rng, depth + 1) for _ in range(rng.randrange(4))}


def edited(value: Any, rng: random.Random) -> Any:
    """Change a value in place, or return a changed copy."""
    if isinstance(value, str):
        start = rng.randint(0, len(value))
        inserted = "".join(rng.choices(CHARACTERS, k=rng.randrange(5)))
        return value[:start] + inserted + value[start + rng.randrange(3) :]
    if isinstance(value, list):
        return edited_list(value, rng)
    if isinstance(value, dict):
        return edited_dict(value, rng)
    return new_value(rng, depth=1)


def edited_list(items: list[Any], rng: random.Random) -> list[Any]:
    for _ in range(rng.randint(1, 3)):
        index = rng.randint(0, len(items))
        if index < len(items) and rng.random() < 0.5:
            items[index] = edited(items[index], rng)
        else:
            inserted = [new_value(rng, depth=1) for _ in range(rng.randrange(3))]
            items[index : index + rng.randrange(3)] = inserted
    return items if rng.random() < 0.5 else [*items]


def edited_dict(items: dict[Any, Any], rng: random.Random) -> dict[Any, Any]:
    for _ in range(rng.randint(1, 3)):
        key = rng.choice(KEYS)
        if key in items and rng.random() < 0.6:
            items[key] = edited(items[key], rng)
        elif key in items:
            del items[key]
        else:
            items[key] = new_value(rng, depth=1)
    if rng.random() < 0.5:
        return items
    pairs = list(items.items())
    for _ in range(min(2, len(pairs))):
        pairs.insert(rng.randrange(len(pairs)), pairs.pop(rng.randrange(len(pairs))))
    return dict(pairs)


@dataclass
class Store:
    data: dict[Any, Any] = field(default_factory=dict)
    notes: list[Any] = field(default_factory=list)


class Editor(Node):
    def start(self):
        self.status = "follower"
        self.log = [0, 1, 2]
        self.table = dict.fromkeys(ODD_NAMES, 0)
        self.text = "😀 and a text that is too long to be patched at once. " * 6
        self.constructor = ["named like a property of every JavaScript object"]
        self.state = {"named": "like a role"}
        self.queue = deque(range(5), maxlen=8)
        self.seen = {0}
        self.store = Store()
        self.every(0.01, self.edit)

    def edit(self):
        rng = self.random
        for name in rng.sample(["log", "table", "text", "constructor", "state"], k=2):
            setattr(self, name, edited(getattr(self, name), rng))
        self.status = rng.choice(["follower", "leader"])
        self.queue.append(new_value(rng))
        self.seen ^= {rng.randrange(12)}
        self.store.data = edited(self.store.data, rng)
        self.store.notes = edited(self.store.notes, rng)

        key, value = rng.choice([("log", self.log), ("__proto__", self.table), ("7", self.text)])
        if rng.random() < 0.05 and key in self.disk:
            del self.disk[key]
        else:
            self.disk[key] = value
        for _ in range(2):
            self.disk[f"k{rng.randrange(200)}"] = rng.randrange(9)


class Host(Node):
    """Its own `log` has the name under which the picture shows that of its part."""

    drawn = {"part": "inner"}

    def start(self):
        self.log = ["of", "the", "host"]
        self.inner = self.part("inner", Editor)
        self.every(0.03, lambda: self.log.append(len(self.log)))


def run_with_faults(cluster: Cluster, rng: random.Random, rounds: int) -> None:
    for _ in range(rounds):
        cluster.run(rng.uniform(0.2, 0.3))
        victim = rng.choice(list(cluster.nodes))
        cluster.crash(victim)
        cluster.run(0.02)
        cluster.restart(victim)
    cluster.run(0.1)


def message(start: int, columns: dict[str, Any]) -> dict[str, Any]:
    return with_big_integers({"start": start, "columns": columns})


def whole_copies(trace: Trace) -> list[dict[str, Any]]:
    return [message(0, json.loads(json.dumps(trace.columns())))]


def live_messages(trace: Trace, have: int, rng: random.Random) -> list[dict[str, Any]]:
    """Cut the events from `have` on into messages, of which some repeat earlier events."""
    messages = []
    while have < len(trace):
        start = max(0, have - rng.choice([0, rng.randrange(30)]))
        stop = min(len(trace), start + rng.randint(1, 40))
        columns = with_patch_column(trace.columns(start, stop), continues=True)
        messages.append(message(start, columns))
        have = max(have, stop)
    return messages


@pytest.mark.parametrize(("seed", "has_integer_keys"), [(1, False), (2, True)])
def test_patches_give_the_player_the_same_values_as_whole_copies(
    seed: int, has_integer_keys: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    force_patches(monkeypatch)
    if has_integer_keys:
        monkeypatch.setitem(globals(), "KEYS", [*KEYS, *range(20)])
    rng = random.Random(seed)
    cluster = Cluster(nodes={"n1": Editor, "n2": Editor, "n3": Host}, seed=seed)
    cluster.disk("n2", lost=0.1, misdirect=0.05, rot=0.3, checksum=False)
    run_with_faults(cluster, rng, rounds=3)
    trace = cluster.trace

    fork = cluster.fork(rng.uniform(0.3, 0.7))
    shared = len(fork.trace)
    fork.crash("n1")
    fork.restart("n1")
    run_with_faults(fork, rng, rounds=1)

    replay = with_patch_column(trace.columns())
    cases = {
        "header": trace.header(),
        "run": {
            "whole": whole_copies(trace),
            "replay": [message(0, replay)],
            "live": live_messages(trace, 0, rng),
        },
        "fork": {"whole": whole_copies(fork.trace), "live": live_messages(fork.trace, shared, rng)},
        "shared": shared,
        # JSON.parse moves such keys to the front, so the place before one of them is unknown.
        "ignoresOrder": has_integer_keys,
        "counts": rng.sample(range(len(trace) + 1), k=100),
    }
    (tmp_path / "cases.json").write_text(json.dumps(cases))
    run_with_frontend(COMPARE, tmp_path)

    patched_kinds = {
        kind for kind, row in zip(replay["kind"], replay["patches"], strict=True) if row
    }
    assert patched_kinds == {"state", "disk", "damage"}
    assert "big_integers" in with_big_integers({"patches": replay["patches"]})
    patches_text = json.dumps(replay["patches"])
    for part in ("value", "edit", "splice", "remove", "set", "before", "inner.log", "__proto__"):
        assert f'"{part}": ' in patches_text
