"""Reads the frontend's bundles, which `make frontend` builds from `labkit/view/frontend`."""

import base64
import hashlib
import json
import zlib
from functools import cache
from importlib.resources import files

# The best compression saves a tenth of the bytes, and takes several times as long.
_MAX_BEST_COMPRESSED_CHARACTERS = 1_000_000


def script(name: str) -> str:
    """Return a bundled ES module, such as "widget.js"."""
    return _read_bundle(name)


def script_element(name: str) -> str:
    """Return a bundle as an HTML element that runs it at once, in a scope of its own."""
    return f"<script>(()=>{{{_read_bundle(name)}}})()</script>"


def style() -> str:
    """Return the style sheet of the live view and of replays."""
    return _read_bundle("index.css")


def steering_style() -> str:
    """Return the additional style sheet of a debugging session's live view."""
    return _read_bundle("steering.css")


def challenge_style() -> str:
    """Return the additional style sheet of a challenge's live view."""
    return _read_bundle("challenge.css")


def why_style() -> str:
    """Return the style sheet of the listing that `why` shows."""
    return _read_bundle("why.css")


def pack(text: str) -> str:
    """Deflate a text and encode it in base64. The frontend's `unpack.js` reverses this."""
    is_short = len(text) <= _MAX_BEST_COMPRESSED_CHARACTERS
    level = zlib.Z_BEST_COMPRESSION if is_short else zlib.Z_DEFAULT_COMPRESSION
    return base64.b64encode(zlib.compress(text.encode(), level)).decode()


@cache
def packed_player() -> str:
    """Return the style sheet and the script of a replay, packed as `loader.js` expects them."""
    return pack(json.dumps([style(), script("replay.js")], ensure_ascii=False))


@cache
def player_version() -> str:
    """Return a name for this build of the player, which is valid as a CSS class."""
    digest = hashlib.sha256(f"{style()}{script('replay.js')}".encode()).hexdigest()
    return f"player-{digest[:12]}"


@cache
def _read_bundle(name: str) -> str:
    return files("labkit.view").joinpath("bundles", name).read_text(encoding="utf-8")
