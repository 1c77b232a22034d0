"""A storage for the reference lock's workers, which keeps its fencing token through a crash."""

from labkit import Node, on
from labkit.protocols.lease_lock import Fetch, Fetched, Store, Stored


class Storage(Node):
    """Stores the set, and rejects any request whose token is smaller than one that it has seen."""

    def start(self):
        self.value = self.disk.get("value", [])
        self.accepted = self.disk.get("accepted", 0)  # the highest token so far

    def admit(self, token):
        """Fencing: refuse a `token` below the highest seen.

        Reads count too, because a write follows them.
        """
        if token < self.accepted:
            return False
        self.accepted = self.disk["accepted"] = token
        return True

    @on(Fetch)
    def fetch(self, msg, sender):
        """Serve a read, unless its token is fenced off."""
        if msg.token is None or self.admit(msg.token):
            return Fetched(request=msg.request, token=msg.token, value=self.value)
        return None

    @on(Store)
    def store(self, msg, sender):
        """Apply a write, unless its token is fenced off."""
        if self.admit(msg.token):
            self.value = self.disk["value"] = msg.value
            return Stored(token=msg.token)
        return None
