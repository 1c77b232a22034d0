"""What the card "you" lists, and captions that address the reader who has sent the requests."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import replace
from typing import Any

from labkit.engine.data.values import plain
from labkit.view.director.caption import Caption, NarratedStep, RunState
from labkit.view.director.drawing_rows import ElementData, Row, differences
from labkit.view.director.templates import Phrase, field_texts, given_fields, short
from labkit.view.layout.you import YOU, card_of, is_yours

MAX_LISTED_REQUESTS = 12  # the list scrolls, and `cluster.history` has the older ones
MAX_ARGUMENT_LENGTH = 80  # of a request's field: about three lines of a button
MAX_RESULT_LENGTH = 240  # of a reply's field, which may hold all that the reader has appended
# Only the card has room for longer texts. A label or a caption then gives the message's name.
MAX_LABEL_LENGTH = 40
MAX_QUOTED_REPLY_LENGTH = 60
# Unlike "you", this fits the verbs of a sentence that was written for any client.
YOUR_CLIENT = "your client"
_SERIAL_FIELDS = ("serial", "request_id")
# A trace does not tell a handler that has returned nothing from one that will reply later. So these
# two texts must be true of both.
NO_REPLY_YET = "no reply yet"
HOW_TO_REPLY = ("A handler replies by returning a message, or later with “self.answer”.",)


class YourRequests:
    """Follows the requests of the reader's pool of clients.

    The card's list is an element of records, whose items have the fields of `ListedRequest` in
    frontend/types.d.ts.
    """

    def __init__(self, run: RunState):
        self._run = run
        self._items: list[dict[str, str]] = []
        self._latest_indexes: dict[str, int] = {}  # of the items, by client
        self._latest_requests: dict[str, Mapping[str, Any]] = {}  # by client
        self._unanswered: dict[str, list[int]] = {}  # the ids of a request's messages, by client
        self._elements: list[ElementData] = []

    def read(self, step: NarratedStep) -> Row | None:
        """Return the row that updates the card after a step of a client, if it changes the list."""
        if step.kind == "invoke":
            to, request = step.data
            self._latest_indexes[step.node] = len(self._items)
            self._latest_requests[step.node] = plain(request)
            self._items.append(_item(to, request_text(plain(request)), "waiting", "waiting"))
            self._unanswered[step.node] = [flight.id for flight in step.sent]
            return self._row(step)
        if step.node not in self._unanswered:
            return None
        if step.kind == "ok":
            del self._unanswered[step.node]
            reply = reply_text(plain(step.data), self._latest_requests[step.node], self._run.nodes)
            self._set_reply(step.node, reply, "answered")
        elif step.flight:  # A message that a node sends with `send` is not a reply.
            self._set_reply(step.node, NO_REPLY_YET, "waiting")
        else:
            return None
        return self._row(step)

    def read_delivery(self, step: NarratedStep) -> Row | None:
        """Return the card's next row if a node receives a request, and sends nothing back."""
        client = step.sender
        is_request = step.flight and step.flight.id in self._unanswered.get(client, ())
        if not is_request or any(flight.receiver == client for flight in step.sent):
            return None
        self._set_reply(client, NO_REPLY_YET, "waiting")
        return self._row(step)

    def delivery_caption(self, step: NarratedStep) -> Caption:
        """Caption a step for which `read_delivery` has returned a row."""
        request = self._request_label(step.sender)
        words = ("{} receives your {}, and has not replied yet.", step.node, request)
        return Caption(words, HOW_TO_REPLY, nodes=[step.node])

    def _request_label(self, client: str) -> str:
        item = self._items[self._latest_indexes[client]]
        return _label(item["request"], self._latest_requests[client]["$"])

    def _set_reply(self, client: str, reply: str, state: str) -> None:
        index = self._latest_indexes[client]
        item = self._items[index]
        self._items[index] = _item(item["to"], item["request"], reply, state)

    def _row(self, step: NarratedStep) -> Row:
        previous = self._elements
        items = self._items[-MAX_LISTED_REQUESTS:]
        self._elements = [{"kind": "records", "items": items, "count": len(self._items)}]
        return [step.seq, YOU, differences(previous, self._elements)]

    def caption(self, step: NarratedStep) -> Caption:
        """Caption a step for which `read` has returned a row."""
        item = self._items[self._latest_indexes[step.node]]
        to = item["to"]
        request = self._request_label(step.node)
        if step.kind == "deliver":
            name = step.message["$"]
            words = ("{} from {} is not a reply to your {}.", name, step.sender, request)
            return Caption(words, HOW_TO_REPLY, nodes=[YOU, step.sender])
        caption = Caption(("You send {} to {}.", request, to), nodes=[YOU, to])
        caption.key = f"{YOU} {step.seq}"  # so that it never counts as a repetition
        if step.kind == "invoke":
            caption.chapter = ("Request: {}", request)
            caption.labels = {flight.id: request for flight in step.sent}
            return caption
        if len(item["reply"]) <= MAX_QUOTED_REPLY_LENGTH:
            caption.words = ("{} answers your {} with “{}”.", to, request, item["reply"])
        else:
            caption.words = ("{} answers your {}. Your card shows the reply.", to, request)
        if step.flight:
            caption.since = step.flight.time
            caption.labels = {step.flight.id: _label(item["reply"], step.flight.name)}
        return caption


def _label(text: str, message_name: str) -> str:
    return text if len(text) <= MAX_LABEL_LENGTH else message_name


def _item(to: str, request: str, reply: str, state: str) -> dict[str, str]:
    text = f"{request} to {to}: {reply}"
    return {"text": text, "to": to, "request": request, "reply": reply, "state": state}


def request_text(request: Mapping[str, Any]) -> str:
    """Describe a request in a few words.

    Example:
        >>> request_text({"$": "Put", "key": "x", "value": 7, "serial": None})
        'Put (x, 7)'
    """
    fields = given_fields(_telling_fields(request))
    texts = field_texts(fields, MAX_ARGUMENT_LENGTH)
    texts |= {
        field: _flat_text(value) for field, value in fields.items() if isinstance(value, dict)
    }
    arguments = ", ".join(texts.values())
    if len(texts) > 1:
        arguments = f"({arguments})"
    return f"{request['$']} {arguments}".strip()


def _flat_text(value: Any) -> str:
    """Format a field. A nested message or dictionary has no room for its brackets and quotes."""
    if not isinstance(value, dict):
        return short(value, MAX_ARGUMENT_LENGTH)
    if "$" in value:
        return request_text(value)
    pairs = (f"{key} {_flat_text(inner)}" for key, inner in value.items())
    return short(", ".join(pairs), MAX_ARGUMENT_LENGTH)


def _telling_fields(message: Mapping[str, Any]) -> dict[str, Any]:
    """Return the fields of a message, without its serial number unless that is all it has."""
    fields = {field: value for field, value in message.items() if field != "$"}
    return {field: fields[field] for field in fields if field not in _SERIAL_FIELDS} or fields


def reply_text(reply: Mapping[str, Any], request: Mapping[str, Any], nodes: Collection[str]) -> str:
    """Describe a reply in a few words. A value that would be unclear alone has its field's name.

    Example:
        >>> reply_text({"$": "Value", "value": 7}, {"$": "Get"}, ["n1"])
        'Value 7'
        >>> reply_text({"$": "Refused", "leader": "n1"}, {"$": "Get"}, ["n1"])
        'Refused, leader n1'
        >>> reply_text({"$": "Ok", "value": None}, {"$": "Put", "value": 7}, ["n1"])
        'Ok'
    """
    name: str = reply["$"]
    if name == "Error" and reply.get("text"):
        return f"Error: {short(reply['text'], MAX_RESULT_LENGTH)}"
    fields = _telling_fields(reply)
    if "value" in request and fields.get("value") is None:
        fields.pop("value", None)  # Writes share this class with reads, and leave it empty.
    if fields in ({"result": True}, {"ok": True}) and name in ("Done", "Ok"):
        return name
    texts = {field: short(value, MAX_RESULT_LENGTH) for field, value in fields.items()}
    if len(fields) == 1:
        [(field, value)] = fields.items()
        is_unclear = value is None or isinstance(value, bool) or value in list(nodes)
        if field == "value" or not is_unclear:
            return f"{name} {texts[field] or '“”'}"
    return ", ".join([name, *(f"{field} {text}" for field, text in texts.items())])


def addressed(caption: Caption) -> Caption:
    """Return a caption that says "your client" wherever the given one names one of the pool."""
    return replace(
        caption,
        words=_addressed_phrase(caption.words),
        why=_addressed_phrase(caption.why),
        chapter=_addressed_phrase(caption.chapter),
        title=_addressed_phrase(caption.title),
        nodes=[card_of(node) for node in caption.nodes],
    )


def _addressed_phrase(phrase: Phrase) -> Phrase:
    parts = _addressed_value(phrase)
    if parts[1:2] == [YOUR_CLIENT] and parts[0].startswith("{}"):
        parts[1] = YOUR_CLIENT.capitalize()
    return tuple(parts)


def _addressed_value(value: Any) -> Any:
    if isinstance(value, list | tuple):
        return [_addressed_value(item) for item in value]
    return YOUR_CLIENT if isinstance(value, str) and is_yours(value) else value
