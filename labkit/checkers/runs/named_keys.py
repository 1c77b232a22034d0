"""Follows the key that a violation's sentence names, such as "bob-2" in "bob-2 was aborted".

The evidence is the key's last change in each attribute that the rule has read, and the last other
steps that received, sent or changed it. One of those may have wrongly ignored the key.
"""

from __future__ import annotations

import re
from collections import Counter, deque
from collections.abc import Iterator
from itertools import compress, repeat
from operator import is_not
from typing import Any, NamedTuple

from labkit.checkers.runs.evidence import cite, describe_step, describe_value
from labkit.checkers.runs.past import Past
from labkit.checkers.runs.steps import Step
from labkit.engine.data.definition import MAPPINGS
from labkit.engine.data.large.lazy import unchecked
from labkit.engine.data.snapshots import is_same
from labkit.engine.data.values import messages_in, plain_or_class_name
from labkit.engine.data.violation import Evidence, Violation

# A rule may read every node. Enough for two attributes on each of two nodes that conflict.
_MAX_CITED_VALUES = 4
# Enough for two requests that cross, and an answer.
_MAX_CITED_STEPS = 3
# The search compares whole attributes in each of these last steps. Most shrunk runs are shorter.
_MAX_SEARCHED_STEPS = 1_000
# A longer value would be cut off in its row. The step's code shows it.
MAX_VALUE_CHARACTERS = 48

Read = tuple[str, str]  # a node and one of its attributes


class _Change(NamedTuple):
    step: Step
    read: Read
    at: Any  # the key, index or element of the changed item, or None for a whole attribute
    labels: list[list[Any]]  # what may name it: its key or entry, its inner keys, its words


def _words(value: Any) -> list[str]:
    """Return the words of a value's strings and integers, but not the names of its fields."""
    words = []
    unread = [plain_or_class_name(value)]
    while unread:
        data = unread.pop()
        if isinstance(data, dict) and "$" in data:
            unread += [item for field, item in reversed(data.items()) if field != "$"]
        elif isinstance(data, dict | list | tuple):
            unread += reversed(data.items() if isinstance(data, dict) else data)
        elif type(data) in (str, int):
            words += re.findall(r"-?\w+(?:[-.]\w+)*", str(data))
    return words


def names(sentence: str, key: Any) -> bool:
    """Return whether a sentence has each word of a key, or has them joined: "A3" for ("A", 3)."""
    words = _words(key)
    if not (words and words[0] in sentence):  # the common case, which must be fast
        return False
    spellings = [words, ["".join(words)], ["-".join(words)]]
    return any(map(set(_words(sentence)).issuperset, spellings))


def contains(value: Any, key: Any) -> bool:
    """Return whether a value has a key's words in a row. `Seat(row="A", number=3)` has ("A", 3)."""
    return key is not None and f" {' '.join(_words(key))} " in f" {' '.join(_words(value))} "


def cite_named(past: Past, violation: Violation, reads: list[Read]) -> list[Evidence]:
    """Cite the values that a rule has read, and then other steps that concern what it names."""
    nodes = {id for id in past.nodes if id in violation.nodes or names(violation.message, id)}
    steps = past.steps()[-_MAX_SEARCHED_STEPS:][::-1]
    key, changes, keyed = _follow_key(past, violation.message, steps if reads else [], reads)
    # Whoever has changed the key last is concerned, too.
    nodes.update([change.step.node for change in changes if change.read in reads][:1])

    facts: list[Evidence] = []
    for name in dict.fromkeys(name for _, name in reads):
        owners = [node for node, attribute in reads if attribute == name]
        # A rule that loops over all nodes also reads the innocent ones.
        owners = [node for node in owners if node in nodes] or owners
        facts += _cite_attribute(past, name, owners, key, changes)
    facts.sort(key=lambda fact: (fact.node not in nodes, -fact.seq, fact.key is None))
    facts = facts[:_MAX_CITED_VALUES]

    cited_seqs = {past.seq, *(fact.seq for fact in facts)}
    senders = {step: step.message.sender for step in steps if step.message}
    places = nodes | {senders[step] for step in senders if step.seq in cited_seqs}
    others = [step for step in keyed if step.node in places]
    # If no message has the key, those between the nodes are the best clue.
    if not any(step.message and contains(step.message.message, key) for step in keyed):
        others += [step for step in senders if len({step.node, senders[step]} & nodes) == 2]
    others = [step for step in dict.fromkeys(others) if step.seq not in cited_seqs]
    others = _most_telling(others, nodes)[:_MAX_CITED_STEPS]
    return facts + [cite(step, describe_step(step), key=key) for step in others]


def _items_of(value: Any) -> dict[Any, Any]:
    """Return a collection's items by key, index or element. Another value has none."""
    if isinstance(value, set | frozenset):
        return dict.fromkeys(value, True)
    if isinstance(value, MAPPINGS):
        return {} if "$" in value else dict(value)
    return dict(enumerate(value)) if isinstance(value, list | deque) else {}


def _differences(new: Any, old: Any) -> Iterator[tuple[Any, list[Any], Any, Any]]:
    """Yield each differing item's place, its key (in a list, both entries), and both values."""
    left = _items_of(new)
    right = _items_of(old)
    both = left | right
    # Most items of two versions are the very same objects, which this skips without Python code.
    are_others = map(is_not, map(left.get, both, repeat(...)), map(right.get, both, repeat(...)))
    candidates = compress(both, are_others)
    places = [at for at in candidates if not is_same(left.get(at, ...), right.get(at, ...))]
    if isinstance(new, set | frozenset) or isinstance(old, set | frozenset):
        places.sort(key=_words)
    for at in places:
        values = [left.get(at), right.get(at)]
        yield at, values if isinstance(new, list | deque) else [at], values[0], values[1]


def _changes_in(step: Step) -> Iterator[_Change]:
    for name in step.changed:
        values = unchecked(step.after, name), unchecked(step.before, name)
        for at, keys, new, old in list(_differences(*values)) or [(None, [], *values)]:
            inner_keys = [key for _, inner, _, _ in _differences(new, old) for key in inner]
            words = [] if inner_keys else _words(new) or _words(old)
            # A number in a value is usually a count or an amount.
            texts = [word for word in words if not word.lstrip("-").isdigit()]
            yield _Change(step, (step.node, name), at, [keys, inner_keys, texts])


def _follow_key(
    past: Past, sentence: str, steps: list[Step], reads: list[Read]
) -> tuple[Any, list[_Change], list[Step]]:
    """Return the key that a sentence names, its changes, and all steps with it, latest first."""
    changes = [change for step in steps for change in _changes_in(step)]
    mail = {step: [each.message for each in [step.message, *step.sent] if each] for step in steps}
    # "2 of item 5" names the 5 of `Take(amount=2, item=5)`, and not that of `Take(5, item=2)`.
    fields = {step: _named_fields(sentence.lower(), mail[step]) for step in steps}
    labelled = {word for values in fields.values() for word in _words(values)}
    # A key goes before a value. Another number may be a count, unless the last step changed it.
    ranked = []
    for change in (change for change in changes if change.read in reads):
        for depth, keys in enumerate(change.labels):
            for key in keys:
                text = " ".join(_words(key))
                is_doubtful = text.lstrip("-").isdigit() and text not in labelled
                is_key = text not in past.nodes and names(sentence, key)
                if is_key and (change.step is steps[0] or not is_doubtful):
                    ranked.append(((depth, is_doubtful), key, text))
    if not ranked:
        return None, [], []

    _, key, text = min(ranked, key=lambda candidate: candidate[0])
    changes = [change for change in changes if contains(change.labels, key)]
    changers = {change.step for change in changes if change.step.before}  # not a first boot
    mail = fields if text in labelled else mail
    return key, changes, [step for step in steps if step in changers or contains(mail[step], key)]


def _named_fields(sentence: str, messages: list[Any]) -> list[int]:
    """Return the numbers that follow a word of their field's name in a sentence."""
    fields = [item for data in messages_in(plain_or_class_name(messages)) for item in data.items()]
    pairs = {(word, n) for name, n in fields if type(n) is int for word in name.split("_")}
    return sorted(n for word, n in pairs if word in sentence and contains(sentence, [word, n]))


def _cite_attribute(
    past: Past, name: str, nodes: list[str], key: Any, changes: list[_Change]
) -> Iterator[Evidence]:
    """Cite on each node the item that has the key, or else the first in which the nodes differ."""
    values = [unchecked(past.state[node], name) for node in nodes]
    places = [change.at for change in changes if change.read[1] == name]
    places += [at for at, keys, *_ in _differences(values[0], None) if contains(keys, key)]
    places += [at for value in values[1:] for at, *_ in _differences(values[0], value)]
    at = places[0] if places else None
    for node, value in zip(nodes, values, strict=True):
        if change := next((change for change in changes if change.read == (node, name)), None):
            text = _describe(node, name, unchecked(change.step.after, name), change.at)
            yield cite(change.step, text, attribute=name, key=key)
        elif isinstance(value, set | frozenset):
            yield past.cite(node, name, _describe(node, name, value, at), element=at)
        else:
            yield past.cite(node, name, _describe(node, name, value, at), key=at)


def _describe(node: str, name: str, value: Any, at: Any) -> str:
    if at is not None:
        items = _items_of(value)
        if at not in items or isinstance(value, set | frozenset):
            return f"{node}'s {name} {'has' if at in items else 'has no'} {describe_value(at)}"
        return _describe(node, f"{name}[{describe_value(at)}]", items[at], None)
    text = describe_value(value)
    is_short = len(text) <= MAX_VALUE_CHARACTERS
    return f"{node}'s {name} is {text}" if is_short else f"{node} sets `{name}`"


def _most_telling(steps: list[Step], nodes: set[str]) -> list[Step]:
    """Put one step of each kind first, so that heartbeats and retries do not crowd out the rest."""
    counts: Counter[tuple[str, str]] = Counter()
    ranks = {}
    for step in steps:
        kind = (step.node, step.message.kind if step.message else step.timer)
        counts[kind] += 1
        # A named node may have ignored a request. Elsewhere, as at a lock's server, changes matter.
        is_request = step.node in nodes and step.message and not step.message.request
        ranks[step] = (counts[kind], not is_request, not step.changed, step.node not in nodes)
    return sorted(steps, key=ranks.__getitem__)
