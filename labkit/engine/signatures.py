"""Simulated digital signatures.

No node holds a key. A process asks its world to sign or to verify, and the world signs only in that
process's own name. In the grader the world is the referee, so the key never enters a sandbox. A
signature is a keyed hash under the run's seed: it is deterministic, takes microseconds, and
verifying one reveals nothing about what other nodes have signed.
"""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

import msgspec

from labkit.engine.values import plain
from labkit.errors import MessageError
from labkit.message import Signed, by_value

if TYPE_CHECKING:
    from labkit.engine.process import Process

Kind = TypeVar("Kind", bound=Signed)
_encode = msgspec.json.Encoder(order="sorted").encode


def digest(fields: Mapping[str, Any]) -> str:
    """A hash of what a signature covers: the class name and the fields of a message, given as plain
    data.
    """
    return hashlib.blake2s(_encode({**fields, "signature": ""}), digest_size=16).hexdigest()


def signature(seed: int, signer: str, digest: str) -> str:
    """The signature of `signer` on a digest, in the run with this seed."""
    return hashlib.blake2s(
        _encode(["signature", str(seed), signer, digest]), digest_size=8
    ).hexdigest()


def sign(process: Process, message: Kind) -> Kind:
    """Implements `Node.sign`."""
    named = by_value(msgspec.structs.replace(_signable(message, "sign"), signer=process.identity))
    made = process.world.sign(process, digest(plain(named)))
    return msgspec.structs.replace(named, signature=made)  # type: ignore[no-any-return]


def verify(process: Process, message: Signed) -> bool:
    """Implements `Node.verify`."""
    fields = plain(by_value(_signable(message, "verify")))
    return process.world.verify(message.signer, digest(fields), message.signature)


def _signable(message: Kind, verb: str) -> Kind:
    if not isinstance(message, Signed):
        raise MessageError(
            f"cannot {verb} a {type(message).__name__}: pass a message whose class derives from "
            "Signed, as in `class Vote(Signed): ...`"
        )
    return message
