"""Bundles the frontend's modules into the single ES module that a widget or a page needs."""

import base64
import json
import posixpath
import re
import zlib
from functools import cache
from importlib.resources import files

from labkit.catalog.plugins import caption_modules

_IMPORT = re.compile(r'^import \{([^}]*)\} from "(\.\.?/[\w/-]+\.js)";\n', re.MULTILINE)
_EXPORT = re.compile(r"^export (?:async )?(?:function|class|const) (\w+)", re.MULTILINE)
_COMMENT = re.compile(r"/\*.*?\*/", re.DOTALL)
_SPACE = re.compile(r"\s*\n\s*")
_JOINED = re.compile(r"\n(?=[\])}.?:&|])|(?<=[\[({,;])\n")
_WORDS = re.compile(r"^  words: \{\n.*?^  \},\n", re.MULTILINE | re.DOTALL)


def source(name: str) -> str:
    """The text of a file of the frontend: "player.js", "views/logs.js"."""
    return files("labkit.view").joinpath("frontend", *name.split("/")).read_text(encoding="utf-8")


@cache
def views() -> tuple[str, ...]:
    """The names of the views: each is a file in the frontend's folder `views`."""
    found = files("labkit.view").joinpath("frontend", "views").iterdir()
    return tuple(
        sorted(file.name.removesuffix(".js") for file in found if file.name.endswith(".js"))
    )


def imports(name: str) -> list[str]:
    """The modules that a module imports, by their names in the frontend's folder."""
    return [_resolved(name, path) for _, path in _IMPORT.findall(source(name))]


def modules(entry: str) -> list[str]:
    """The modules that `entry` needs, itself last, each after those that it imports.

    A view adds itself to the list in `views.js`, so whoever needs that list gets every view.
    """
    order: list[str] = []

    def visit(name: str, path: tuple[str, ...]) -> None:
        if name in path:
            raise ValueError(f"modules import each other: {' -> '.join((*path, name))}")
        if name in order:
            return
        for needed in imports(name):
            visit(needed, (*path, name))
        if name == entry and "views.js" in order:
            for view in views():
                visit(f"views/{view}.js", (name,))
        order.append(name)

    visit(entry, ())
    return order


def scoped(name: str, text: str) -> str:
    """A module as a function that is called at once: its names are its own, and what it exports is
    one object.
    """
    body = _EXPORT.sub(lambda match: match[0].removeprefix("export "), linked(name, text))
    return (
        f"const {_variable(name)} = (() => {{\n{body}\nreturn {{ "
        f"{', '.join(_EXPORT.findall(text))} }};\n}})();"
    )


def linked(name: str, text: str) -> str:
    """A module that takes what it imports from the objects that `scoped` makes."""
    return _IMPORT.sub(
        lambda match: (
            f"const {{{match[1].replace(' as ', ': ')}}} = "
            f"{_variable(_resolved(name, match[2]))};\n"
        ),
        text,
    )


def script(entry: str, *, translated: bool = True) -> str:
    """`entry` (such as "widget.js") and all that it imports as one module, without comments and
    needless space.

    translated: include the translations, among them those of the current course's captions.
    """
    return _script(entry, _caption_translations() if translated else None)


@cache
def _script(entry: str, translations: str | None) -> str:
    texts = {name: source(name) for name in modules(entry)}
    if translations is None:
        texts = {
            name: "export const ZH = {};\nexport const STORY_ZH = {};"
            if name == "words/zh.js"
            else _WORDS.sub("", text)
            for name, text in texts.items()
        }
    last = texts.pop(entry)
    parts = [_lean(scoped(name, text)) for name, text in texts.items()]
    if translations and "language.js" in texts:
        parts.append(f'$language.teachStory("zh", {translations});')
    return "\n".join([*parts, _lean(linked(entry, last))])


def _caption_translations() -> str:
    """The dictionaries `ZH` of all `captions.py` as one JSON object, in which the course overrides
    the protocols.
    """
    found, _ = caption_modules()  # the director reports the problems
    merged = {
        english: chinese
        for one in reversed(found)
        for english, chinese in getattr(one, "ZH", {}).items()
    }
    return json.dumps(merged, ensure_ascii=False)


def pack(text: str) -> str:
    """A text as base64 of its deflated form, as the frontend unpacks it."""
    return base64.b64encode(zlib.compress(text.encode(), 9)).decode()


def packed(entry: str, *, translated: bool = True) -> str:
    """The style sheet and `script(entry)` for `loader.js`, deflated to a third of their size."""
    return _packed(script(entry, translated=translated))


@cache
def _packed(code: str) -> str:
    return pack(json.dumps([style(), code], ensure_ascii=False))


@cache
def style() -> str:
    """The style sheets of the live view and of a replay, as one."""
    return _lean("".join(map(source, ("style.css", "story.css", "charts.css"))))


def _lean(text: str) -> str:
    return _JOINED.sub("", _SPACE.sub("\n", _COMMENT.sub("", text)))


def _resolved(name: str, path: str) -> str:
    return posixpath.normpath(posixpath.join(posixpath.dirname(name), path))


def _variable(name: str) -> str:
    """The name of a module's object in the joined script: "$views_logs" for "views/logs.js"."""
    return "$" + re.sub(r"\W", "_", name.removesuffix(".js"))
