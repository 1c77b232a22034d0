"""Follows the keys and nodes that a violation's sentence names, through what its rule has read.

In "bob-2 was aborted, but inventory has done it", the key is "bob-2". The evidence is that key's
last change on each node, and the last messages that brought it to inventory. A step that should
have changed a value, but did not, shows only by such a message.
"""

from __future__ import annotations

import re
from collections import defaultdict, deque
from collections.abc import Hashable, Iterator, Mapping, Set
from itertools import chain, zip_longest
from typing import Any

from labkit.check.runs.evidence import cite, describe_step, describe_value
from labkit.check.runs.past import Past
from labkit.check.runs.steps import Step
from labkit.engine.data.values import in_order, likely_key, plain
from labkit.engine.data.violation import Evidence, Violation

# A rule may read every node. Enough for two attributes on each of two nodes that conflict.
_MAX_CITED_VALUES = 4
# Enough for two requests that cross, and an answer.
_MAX_CITED_MESSAGES = 3
# A longer value would be cut off in its row. The step's code shows it.
MAX_VALUE_CHARACTERS = 48
# The depth of a word that is no key of a dict. Deeper keys are usually the fields of a record.
_DEPTH_OF_CONTENTS = 2

Read = tuple[str, str]  # a node and one of its attributes


def names(sentence: str, word: str) -> bool:
    """Return whether a sentence has a whole word. "bob-20", "-2" and "2.5" do not have "2"."""
    if not word or word not in sentence:
        return False
    return bool(re.search(rf"(?<![\w-])(?<!\w\.){re.escape(word)}(?![\w-]|\.\w)", sentence))


def words_in(value: Any) -> Iterator[str]:
    """Yield the texts of a value's strings and integers, but not the names of its fields."""
    data = plain(value)
    if isinstance(data, dict):
        if "$" not in data:
            yield from data
        data = [item for field, item in data.items() if field != "$"]
    if isinstance(data, list):
        yield from chain.from_iterable(map(words_in, data))
    elif type(data) in (str, int):
        yield str(data)


def cite_named(past: Past, violation: Violation, reads: list[Read]) -> list[Evidence]:
    """Cite the values that a rule has read, and then the messages that concern what it names."""
    nodes = [id for id in past.nodes if id in violation.nodes or names(violation.message, id)]
    values = {(node, name): dict(past.state[node])[name] for node, name in reads}
    keys = _named_keys(past, violation.message, values)

    # A rule that loops over all nodes also reads the innocent ones.
    named_reads = [read for read in reads if read[0] in nodes or _key_in(values[read], keys)]
    named_attributes = {name for _, name in named_reads}
    reads = [read for read in reads if read in named_reads or read[1] not in named_attributes]
    facts = [
        _cite_value(past, node, name, keys, [values[read] for read in reads if read[1] == name])
        for node, name in reads
    ]
    if keys and facts:  # Whoever has changed the key last is concerned, too.
        nodes.append(max(facts, key=lambda fact: fact.seq).node)
    facts.sort(key=lambda fact: (fact.node not in nodes, -fact.seq, fact.key is None))
    return [*facts[:_MAX_CITED_VALUES], *_cite_messages(past, nodes, keys, facts)]


def _items_of(value: Any) -> dict[Hashable, Any] | None:
    """Return a collection's items by key, index or element, or None for another value."""
    if isinstance(value, Set):
        return {element: element for element in in_order(value)}
    if isinstance(value, list | deque):
        return dict(enumerate(value))
    return dict(value) if isinstance(value, Mapping) and "$" not in value else None


def _differing(first: Any, second: Any) -> list[Hashable]:
    """Return the keys, indices or elements in which two collections differ."""
    left = _items_of(first) or {}
    right = _items_of(second) or {}
    shared = left.keys() & right.keys()
    return [at for at in left | right if at not in shared or plain(left[at]) != plain(right[at])]


def _ranked_words(value: Any, places: list[Hashable] | None = None) -> Iterator[tuple[str, int]]:
    """Yield the words of a value or of some of its items, each with its depth in nested dicts."""
    items = _items_of(value)
    if items is None:
        yield from ((word, _DEPTH_OF_CONTENTS) for word in words_in(value))
        return
    if places is not None:
        items = {at: items[at] for at in places if at in items}
    for at in items:
        if isinstance(value, Mapping):
            yield from ((word, 0) for word in words_in(at))
            inner_words = _ranked_words(items[at])
            yield from ((word, min(depth + 1, _DEPTH_OF_CONTENTS)) for word, depth in inner_words)
        else:
            yield from ((word, _DEPTH_OF_CONTENTS) for word in words_in(items[at]))


def _named_keys(past: Past, sentence: str, values: dict[Read, Any]) -> list[str]:
    """Return the words of a sentence that identify items.

    A sentence also names values, counts and nodes. So a dict's key goes before its contents, a text
    before a number, and a node comes last. The best clue is what the last step has changed.
    """
    changed: list[tuple[str, int]] = []
    others: list[tuple[str, int]] = []
    for (node, name), value in values.items():
        others += _ranked_words(value)
        last_step = past.steps()[-1]
        if node == last_step.node and name in last_step.changed:
            old_value = dict(last_step.before).get(name)
            places = _differing(value, old_value)
            changed += chain(_ranked_words(value, places), _ranked_words(old_value, places))
    # Elsewhere, a count or the article "a" may equal a key by chance.
    others = [(word, depth) for word, depth in others if not re.fullmatch(r"-?\d+|a", word)]

    def ranked(words: list[tuple[str, int]]) -> list[tuple[tuple[int, ...], str]]:
        return [
            ((word in past.nodes, depth, type(likely_key(word)) is int), word)
            for word, depth in words
            if names(sentence, word)
        ]

    best_rank, _ = min(ranked(changed) or ranked(others), default=(None, ""))
    return list(dict.fromkeys(word for rank, word in ranked(changed + others) if rank == best_rank))


def _key_in(value: Any, keys: list[str]) -> str:
    """Return the first of some keys that a value has, or ""."""
    words = set(words_in(value)) if keys else set()
    return next((key for key in keys if key in words), "")


def _cite_value(past: Past, node: str, name: str, keys: list[str], replicas: list[Any]) -> Evidence:
    """Cite the item that has a key, or else the first in which the replicas differ."""
    value = dict(past.state[node])[name]
    items = _items_of(value)
    places: list[Hashable] = []
    old_value = dict(past.steps(node)[-1].before).get(name)  # It may just have lost the key.
    if items is not None and (key := _key_in([*replicas, old_value], keys)):
        is_dict = isinstance(value, Mapping)
        places = [at for at in items if _key_in([at, items[at]] if is_dict else items[at], keys)]
        if not places:
            text = f"{node}'s {name} has no {likely_key(key)!r}"
            if is_dict:
                return past.cite(node, name, text, key=key)
            return past.cite(node, name, text, element=likely_key(key))
    elif items is not None:
        places = [at for other in replicas[1:] for at in _differing(replicas[0], other)]
    if items is None or not places:
        return past.cite(node, name, _describe(node, name, value))

    at = places[0]
    if isinstance(value, Set):
        verb = "has" if at in value else "has no"
        return past.cite(node, name, f"{node}'s {name} {verb} {describe_value(at)}", element=at)
    place = f"{name}[{describe_value(at)}]"
    text = _describe(node, place, items[at]) if at in items else f"{node} has no {place}"
    return past.cite(node, name, text, key=at)


def _describe(node: str, place: str, value: Any) -> str:
    text = describe_value(value)
    if len(text) > MAX_VALUE_CHARACTERS:
        return f"{node} sets `{place}`"
    return f"{node}'s {place} is {text}"


def _cite_messages(
    past: Past, nodes: list[str], keys: list[str], values: list[Evidence]
) -> list[Evidence]:
    """Cite the last arrivals of a key, and who sent it to the cited steps.

    If no message has a key, cite the last arrivals between the nodes.
    """
    cited_seqs = {past.seq, *(fact.seq for fact in values[:_MAX_CITED_VALUES])}
    messages = {step: step.message for step in reversed(past.steps()) if step.message}
    keyed = {step: key for step in messages if (key := _key_in(messages[step].message, keys))}
    between = [step for step in messages if messages[step].sender in set(nodes) - {step.node}]

    # Heartbeats and retries must not crowd out the other classes of message.
    by_class: dict[tuple[str, str], list[Step]] = defaultdict(list)
    for step in keyed or between:
        if step.node in nodes and step.seq not in cited_seqs:
            by_class[step.node, messages[step].kind].append(step)
    last_two = [steps[index : index + 1] for index in (0, 1) for steps in by_class.values()]
    arrivals = [(step, keyed.get(step)) for step in chain(*last_two)]
    origins = [(messages[step].step, keyed[step]) for step in keyed if step.seq in cited_seqs]
    in_turn = filter(None, chain(*zip_longest(arrivals, origins)))
    facts = [
        cite(step, describe_step(step), key=key and likely_key(key))
        for step, key in in_turn
        if step is not None and step.seq not in cited_seqs
    ]
    return list(dict.fromkeys(facts))[:_MAX_CITED_MESSAGES]
