"""Which runs a submission meets: secret, its own, and the same again whenever it is graded."""

import json
import stat
from pathlib import Path

import pytest

from labkit.authoring.seeds import Draw, Seeds, read_key, recorded_seeds
from labkit.errors import LabkitError


def test_each_student_and_each_exercise_has_runs_of_its_own() -> None:
    seeds = Seeds("k" * 64, 8)
    alice = seeds.of("rpc", "alice", "alice")
    assert len({*alice.seeds, alice.spot}) == 9
    assert alice == seeds.of("rpc", "alice", "again/alice")
    for others in (
        seeds.of("rpc", "bob", "bob"),
        seeds.of("bully", "alice", "alice"),
        Seeds("j" * 64, 8).of("rpc", "alice", ""),
    ):
        assert not {*alice.seeds, alice.spot} & {*others.seeds, others.spot}


def test_a_key_is_made_once_and_only_its_owner_can_read_it(tmp_path: Path) -> None:
    path = tmp_path / "grades" / "course.key"
    key = read_key(path)
    assert len(key) == 64 and read_key(path) == key
    assert stat.S_IMODE(path.stat().st_mode) == 0o600
    path.write_text("secret")
    with pytest.raises(LabkitError, match="at least 32 characters"):
        read_key(path)


def test_recorded_runs_can_be_had_again_without_the_key(tmp_path: Path) -> None:
    path = tmp_path / "grades.json"
    path.write_text(json.dumps({"grades": [{"submission": "alice", "seeds": [3, 5], "spot": 7}]}))
    seeds = recorded_seeds(path)
    assert seeds.of("rpc", "alice", "alice") == Draw([3, 5], 7)
    with pytest.raises(LabkitError, match="no seeds for bob"):
        seeds.of("rpc", "bob", "bob")
    path.write_text("{}")
    with pytest.raises(LabkitError, match="can't be replayed"):
        recorded_seeds(path)
