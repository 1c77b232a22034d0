"""A key-value state machine with client sessions, which applies each command at most once (Ongaro
2014).
"""

from labkit.protocols.sessions.nodes import (
    Answer,
    Append,
    Cas,
    Command,
    Done,
    Get,
    Put,
    Refused,
    Value,
    execute,
    execute_once,
)
