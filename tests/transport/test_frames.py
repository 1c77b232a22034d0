"""Frames and the messages in them."""

import struct

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from labkit import LabkitError, Message
from labkit.engine.data.handlers import handled
from labkit.transport.frames import Codec, FrameError, Splitter, Unreadable, framed
from tests.transport.players import Ping, Player, Secret


@given(st.lists(st.binary(max_size=50), max_size=8), st.data())
def test_frames_are_split_correctly_however_the_bytes_are_chunked(bodies, data):
    stream = b"".join(framed(body) for body in bodies)
    splitter = Splitter(50)
    got = []
    while stream:
        size = data.draw(st.integers(1, len(stream)))
        got += splitter.split(stream[:size])
        stream = stream[size:]
    assert got == bodies


def test_a_frame_above_the_limit_is_refused_by_its_header_alone():
    with pytest.raises(FrameError, match="a frame of 51 bytes"):
        list(Splitter(50).split(struct.pack(">I", 51)))
    splitter = Splitter(50)
    assert list(splitter.split(b"\x00\x00")) == []
    with pytest.raises(FrameError, match="a frame of 51 bytes"):
        list(splitter.split(b"\x00\x33"))


def test_messages_are_found_by_their_name_and_kept_apart():
    codec = Codec(handled(Player), __name__)
    for message in (Ping(n=1, load=b"x"), Secret(n=3), Ping(n=2)):
        assert codec.decode(codec.encode(7, None, 1 << 33, message)[4:]) == (
            7,
            None,
            1 << 33,
            message,
        )
    with pytest.raises(Unreadable, match="does not match this node's declaration of Ping"):
        codec.decode(msgspec.msgpack.encode([7, None, None, {"$": "Ping", "n": "one"}]))
    double = type(
        "Ping", (Message,), {"__annotations__": {"other": int}, "__module__": "elsewhere"}
    )
    with pytest.raises(LabkitError, match="two message classes named Ping"):
        Codec([Ping, double], __name__)
