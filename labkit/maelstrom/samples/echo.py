r"""The smallest possible node, for the echo workload.

Test it with::

    labkit maelstrom test -w echo --bin labkit --node-count 1 -- \
        maelstrom serve labkit.maelstrom.samples.echo:EchoNode
"""

from typing import Any

from labkit import Message, Node, on


class Echo(Message):
    """A request to send a value back."""

    echo: Any


class EchoOk(Message):
    """The reply, with the same value."""

    echo: Any


class EchoNode(Node):
    """Answers every request with the value in it."""

    @on(Echo)
    def echo(self, msg, sender):
        return EchoOk(echo=msg.echo)
