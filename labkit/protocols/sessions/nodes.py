"""What clients ask of a replicated key-value store, and the store itself with its client sessions.

Diego Ongaro, "Consensus: Bridging Theory and Practice", PhD thesis, Stanford 2014, section 6.3: a
client that got no answer asks again, so a command may reach the state machine twice. Each client
gives its commands serial numbers, and the state machine keeps, for each client, the last one that
it applied and what it answered. (The thesis lets the store hand out the clients' identifiers, and
expires old ones; here a client is known by its id.)

A client must therefore have only one numbered command outstanding: one that a later command
overtakes is not applied.
"""

from labkit import Message


class Get(Message):
    """Read a key. It changes nothing, so it needs no serial number."""

    key: str


class Put(Message):
    """Write a key. `serial` numbers the client's commands; a retry has the same number."""

    key: str
    value: str | int | None
    serial: int | None = None


class Append(Message):
    """Add an element to the list that a key holds.

    A single value that was put there becomes the first element.
    """

    key: str
    value: str | int | None
    serial: int | None = None


class Cas(Message):
    """Compare and set: write `new` if the key holds `old`."""

    key: str
    old: str | int | None
    new: str | int | None
    serial: int | None = None


class Value(Message):
    """The answer to a Get."""

    value: str | int | list[str | int | None] | None


class Done(Message):
    """The answer to a command. `result` is False if a comparison failed."""

    result: bool = True


class Refused(Message):
    """The command was not accepted. `leader` is the server to ask instead, if it is known."""

    leader: str | None = None


Command = Get | Put | Append | Cas
Answer = Value | Done


def execute(store: dict, command: Command) -> Answer:
    """The state machine: apply one `command` to `store`, and return the answer."""
    match command:
        case Get(key):
            return Value(value=store.get(key))
        case Put(key, value):
            store[key] = value
        case Append(key, value):
            store[key] = [*_as_list(store.get(key)), value]
        case Cas(key, old, new):
            if store.get(key) != old:
                return Done(result=False)
            store[key] = new
    return Done()


def _as_list(value):
    if value is None:
        return []
    return value if isinstance(value, list) else [value]


def execute_once(store: dict, sessions: dict, client: str, command: Command) -> Answer:
    """Apply a command, unless it is a duplicate (thesis, Figure 6.1).

    Args:
        store: The keys and their values.
        sessions: For each client, the serial number of its last command and the answer to it.
        client: The client that sent the command.
        command: The command. One without a serial number is always applied.

    Returns:
        The answer. A duplicate gets the saved answer to the client's last command.
    """
    serial = getattr(command, "serial", None)
    if serial is None:
        return execute(store, command)
    last_serial, answer = sessions.get(client, (None, Done()))
    if last_serial is None or serial > last_serial:
        answer = execute(store, command)
        sessions[client] = (serial, answer)
    return answer
