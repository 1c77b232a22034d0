"""Clock synchronisation as in NTP: offset and delay from four timestamps."""

from labkit.protocols.ntp.nodes import Client, Reply, Request, Server
