"""Recognizes a labkit that uvx runs, which leaves no command `labkit` on the user's PATH."""

import json
import sys
from pathlib import Path

DISTRIBUTION = "labkit-course"


def uvx_command() -> str | None:
    """Return what the user must type in place of `labkit`, or None if uvx does not run it."""
    # uvx sets no variable of its own, but it keeps its environments in CACHE/archive-v0/.
    if not Path(sys.prefix).resolve().parent.name.startswith("archive-v"):
        return None
    # With another Python, the grader would not reuse its stored results.
    uvx = f"uvx --python {sys.version_info.major}.{sys.version_info.minor}"
    source = _installation_source()
    return f'{uvx} --from "{source}" {DISTRIBUTION}' if source else f"{uvx} {DISTRIBUTION}"


def _installation_source() -> str | None:
    """Return the path or URL that labkit was installed from (PEP 610), or None for an index."""
    # Late imports keep all other starts of the command fast.
    from importlib.metadata import distribution
    from urllib.request import url2pathname

    text = distribution(DISTRIBUTION).read_text("direct_url.json")
    if text is None:
        return None
    record = json.loads(text)
    url: str = record["url"]
    if repository := record.get("vcs_info"):
        revision = repository.get("requested_revision")
        return f"git+{url}@{revision}" if revision else f"git+{url}"
    if url.startswith("file:///"):
        return url2pathname(url.removeprefix("file://"))
    return url
