"""The Google File System: a master with the metadata, and chunk servers with the data.

Sanjay Ghemawat, Howard Gobioff and Shun-Tak Leung, "The Google File System", SOSP 2003. Data flows
from the client along a chain of servers, control from the primary to its secondaries (sections 3.1
to 3.3). The master clones chunks with too few replicas (4.3), collects garbage (4.4), and detects
stale replicas by their version (4.5). Checksums find corruption on disk (5.2).

Three things are smaller here. A chunk holds 64 characters instead of 64 MB, so that you can see it.
A chunk server reports all its chunks in each heartbeat. And the master keeps its whole state on the
disk, where the paper has an operation log.

One thing is stricter. A lease may arrive late, so the master cannot be sure that it has ended.
Instead, versions stop an old primary: a write needs every replica of its version, and a replica
gets a newer version before it is cloned.

It does not tolerate a master that never comes back, or a chunk whose last good replica is lost
before it has been cloned.
"""

import asyncio
import zlib
from itertools import compress

from labkit import Error, on
from labkit.protocols.gfs.nodes.messages import (
    ABSENT,
    CHUNK,
    MASTER,
    PAD,
    RETRY,
    RPC_TIMEOUT,
    Advance,
    Apply,
    Chunk,
    Clone,
    Create,
    Data,
    Delete,
    Done,
    Full,
    Garbage,
    HeartBeat,
    Lease,
    Locate,
    Machine,
    Push,
    Read,
    Write,
    Written,
)


class Master(Machine):
    """Keeps the namespace and the chunk locations, grants leases, and restores lost replicas."""

    drawn = {"show": ["files"]}
    COPIES = 3  # replicas of each chunk, as in the paper
    LEASE = 0.6  # seconds; in the paper, 60
    SILENCE = 0.35  # seconds after which a server counts as lost: three missed heartbeats
    SCAN_INTERVAL = 0.1  # seconds between two searches for lost servers and missing replicas

    async def start(self):
        # `files` has the chunk handles of each file, and `versions` the current version of each
        # chunk. A replica with a lower version is stale.
        self.files, self.versions = self.disk.get("namespace", ({}, {}))
        # The servers of each chunk. They report it in their heartbeats, so it is not kept on disk.
        self.replicas = {}
        self._heard_at = {}  # server -> the time of its last heartbeat
        self._leases = {}  # handle -> the primary, followed by the secondaries
        for handle in self.versions:
            self.note_lease(handle, [])  # a lease from before a crash may still be valid
        self._busy = set()  # the chunks whose replicas or versions are being changed
        while True:
            await self.sleep(self.SCAN_INTERVAL)
            await self.scan()

    def save(self):
        """Write the namespace and the chunk versions to the disk."""
        self.disk["namespace"] = self.files, self.versions

    def draw_number(self, key):
        """The next value of the durable counter `key`, which increases even across crashes."""
        number = self.disk.get(key, 0) + 1
        self.disk[key] = number
        return number

    # --- The namespace

    @on(Create)
    def create(self, msg, sender):
        """Create an empty file, unless it exists."""
        if msg.name not in self.files:
            self.files = self.files | {msg.name: []}
            self.save()
        return Done()

    @on(Delete)
    def delete(self, msg, sender):
        """Delete a file.

        Each server learns that its chunks are garbage after its next heartbeat.
        """
        gone = self.files.get(msg.name, [])
        self.files = {name: chunks for name, chunks in self.files.items() if name != msg.name}
        self.versions = {
            handle: version for handle, version in self.versions.items() if handle not in gone
        }
        self.replicas = {
            handle: servers for handle, servers in self.replicas.items() if handle not in gone
        }
        self.save()
        return Done()

    @on(Locate)
    async def locate(self, msg, sender):
        """Reply with a chunk's handle, version and servers.

        For a write, first ensure that it has a primary.
        """
        chunks = self.files.get(msg.name)
        if chunks is None:
            return Error(ABSENT, f"there is no file {msg.name}")
        index = msg.index if msg.index >= 0 else max(0, len(chunks) - 1)
        if msg.write and index == len(chunks):
            chunks = self.add_chunk(msg.name)
        if index >= len(chunks) or (not msg.write and not self.versions[chunks[index]]):
            return Error(ABSENT, f"{msg.name} has {len(chunks)} chunks")
        handle = chunks[index]
        if msg.write and not await self.lease(handle):
            return Error(RETRY, "this chunk has no primary yet")
        servers = self._leases[handle] if msg.write else self.replicas.get(handle, [])
        return Chunk(index, handle, self.versions.get(handle, 0), servers)

    def add_chunk(self, name):
        """Add a chunk to the file `name`. Returns the file's handles."""
        handle = self.draw_number("handle")
        self.files = self.files | {name: [*self.files[name], handle]}
        self.versions = self.versions | {handle: 0}
        self.save()
        return self.files[name]

    # --- Leases and versions

    def alive(self, server):
        """Whether a heartbeat from `server` has arrived within `SILENCE`."""
        return self.now - self._heard_at.get(server, -1) < self.SILENCE

    def is_free(self, handle):
        """Whether the chunk `handle` has no lease, and the master is not changing its replicas."""
        return handle not in self._busy and handle not in self._leases

    async def lease(self, handle):
        """Try to ensure that the chunk `handle` has a live primary. Returns whether it has one."""
        members = self._leases.get(handle)
        if handle in self._busy:
            return False
        if members is not None and not (members and self.alive(members[0])):
            return False  # the old primary may still be at work
        if members and all(map(self.alive, members)):
            return True
        self._busy.add(handle)
        self._leases.pop(handle, None)
        await self.clone(handle)
        granted = await self.grant(handle)
        self._busy.discard(handle)
        return granted

    async def grant(self, handle):
        """Give a chunk a new version, and then a primary. Returns whether that succeeded."""
        members = await self.advance(handle)
        if not members:
            return False
        primary, *secondaries = members
        lease = Lease(handle, self.versions[handle], secondaries, self.LEASE)
        if not await self.ask(primary, lease):
            return False
        self.note_lease(handle, members)
        return True

    def note_lease(self, handle, members):
        """Record the lease on the chunk `handle`; the first of `members` is the primary."""
        self._leases[handle] = members
        self.after(self.LEASE, self.lease_ends, handle, members)

    def lease_ends(self, handle, members):
        """Forget the expired lease of `members` on the chunk `handle`."""
        if self._leases.get(handle) is members:
            del self._leases[handle]

    async def advance(self, handle):
        """Move up to `COPIES` replicas of the chunk `handle` to a new, unique version.

        Returns their servers.
        """
        old = self.versions.get(handle, 0)
        candidates = self.replicas.get(handle, []) if old else self.emptiest()
        members = candidates[: self.COPIES]
        while members and handle in self.versions:
            new = self.draw_number("version")
            answers = await asyncio.gather(
                *(self.ask(server, Advance(handle, old, new)) for server in members)
            )
            # Another round is needed if a server was silent, because it may have this version too.
            # A new chunk (version 0) also needs one: a duplicate of the message that creates it
            # would make an empty replica of the same version.
            if all(answers) and old and handle in self.versions:
                self.versions = self.versions | {handle: new}
                self.replicas = self.replicas | {handle: members}
                self.save()
                return members
            members = list(compress(members, answers))
            old = new
        return []

    # --- Replicas

    @on(HeartBeat)
    def heard(self, msg, sender):
        """Handle a server's report of its chunks.

        It may be stale for chunks that are being changed.
        """
        self._heard_at[sender] = self.now
        garbage = {}
        for handle, version in msg.chunks.items():
            if handle not in self.versions or version < self.versions[handle]:
                garbage[handle] = version
            elif self.versions[handle]:
                self.remember(sender, handle)
        for handle, servers in self.replicas.items():
            if sender in servers and handle not in msg.chunks and self.is_free(handle):
                self.forget(sender, handle)
        if garbage:
            self.send(sender, Garbage(garbage))

    def remember(self, server, handle):
        """Record that `server` has a replica of the chunk `handle`."""
        servers = self.replicas.get(handle, [])
        if server not in servers and handle in self.versions:
            self.replicas = self.replicas | {handle: [*servers, server]}

    def forget(self, server, handle):
        """Record that `server` no longer has a replica of the chunk `handle`."""
        remaining = [other for other in self.replicas[handle] if other != server]
        self.replicas = self.replicas | {handle: remaining}

    def emptiest(self):
        """The live servers, those with the fewest chunks first."""
        count = {server: 0 for server in self._heard_at if self.alive(server)}
        for servers in self.replicas.values():
            for server in servers:
                count[server] = count.get(server, 0) + 1
        live_servers = [server for server in count if self.alive(server)]
        return sorted(live_servers, key=lambda server: (count[server], server))

    async def scan(self):
        """Forget servers that are lost.

        Then repair one chunk that has too few or too many replicas: the one with the fewest.
        """
        for handle, servers in self.replicas.items():
            for server in servers:
                if not self.alive(server):
                    self.forget(server, handle)
        counts = {
            handle: len(servers)
            for handle, servers in self.replicas.items()
            if self.is_free(handle)
        }
        # A chunk without any replica cannot be repaired.
        repairable = [handle for handle, count in counts.items() if count not in (0, self.COPIES)]
        if repairable:
            handle = min(repairable, key=counts.get)
            self._busy.add(handle)
            if counts[handle] < self.COPIES:
                await self.clone(handle)
            else:
                await self.advance(handle)  # the surplus replicas keep the old version
            self._busy.discard(handle)

    async def clone(self, handle):
        """Copy the chunk `handle` to one more server, if it has too few replicas."""
        holders = self.replicas.get(handle, [])
        candidates = [server for server in self.emptiest() if server not in holders]
        if holders and candidates and len(holders) < self.COPIES:
            source = holders[0]
            target = candidates[0]
            version = await self.seal(handle, source)
            if version and await self.ask(target, Clone(handle, version, source)):
                self.remember(target, handle)

    async def seal(self, handle, server):
        """Stop writes to a server's replica, by moving it to a version that has no lease.

        Returns that version, or None if the server did not confirm it.
        """
        new = self.draw_number("version")
        confirmed = await self.ask(server, Advance(handle, self.versions[handle], new))
        return new if confirmed else None


def checksum(version, text):
    """Return a chunk's checksum.

    It covers the version too, because a corrupt version could make a stale replica look current.
    """
    return zlib.crc32(f"{version} {text}".encode())


class ChunkServer(Machine):
    """Stores chunk replicas, and orders the writes to those for which it holds a lease."""

    drawn = {"show": []}  # its narrator draws the chunks instead

    HEARTBEAT_INTERVAL = 0.1  # seconds
    # Pushed data whose write never comes must not pile up, so the oldest is evicted (section 3.1).
    MAX_PUSHED = 20

    def start(self):
        self.chunks = {}  # handle -> the chunk's text
        self.versions = {}  # handle -> the replica's version
        self._pushed_data = {}  # id -> data that was pushed, and is not written yet
        self._leases = {}  # handle -> the lease, while this server is the primary
        self._locks = {}  # handle -> the lock that serializes the chunk's writes
        self._serials = {}  # handle -> the serial number of the last write
        for handle in self.disk:
            self.load(handle)
        self.every(self.HEARTBEAT_INTERVAL, self.beat)
        self.beat()

    def beat(self):
        """Report the stored chunks and their versions to the master."""
        self.send(MASTER, HeartBeat(self.versions))

    # --- The disk

    def load(self, handle):
        """Load a chunk from the disk, unless its checksum shows corruption (section 5.2)."""
        try:
            version, text, stored_checksum = self.disk[handle]
        except OSError:
            return
        if checksum(version, text) == stored_checksum:
            self.chunks[handle] = text
            self.versions[handle] = version

    def store(self, handle, version, text):
        """Store this `version` and `text` of the chunk `handle` durably, with a checksum."""
        self.disk[handle] = version, text, checksum(version, text)
        self.chunks = self.chunks | {handle: text}
        self.versions = self.versions | {handle: version}

    def put(self, handle, offset, data):
        """Write `data` at `offset` in the chunk `handle`, padding any gap before it."""
        text = self.chunks[handle].ljust(offset, PAD)
        self.store(handle, self.versions[handle], text[:offset] + data + text[offset + len(data) :])

    @on(Garbage)
    def collect(self, msg, sender):
        """Garbage collection: delete the replicas that the master reports as orphaned or stale."""
        for handle, version in msg.chunks.items():
            if handle in self.versions and self.versions[handle] <= version:
                del self.disk[handle]
                self.chunks = _without(self.chunks, handle)
                self.versions = _without(self.versions, handle)

    # --- Reading and writing

    @on(Read)
    def read(self, msg, sender):
        """Serve a read, unless this replica is stale."""
        if self.versions.get(msg.handle, -1) < msg.version:
            return Error(RETRY, f"{self.id} has an older version of chunk {msg.handle}, or none")
        return Data(self.chunks[msg.handle])

    @on(Push)
    async def push(self, msg, sender):
        """Buffer data and forward it along the chain, so that each server sends it only once."""
        self._pushed_data[msg.id] = msg.data
        if len(self._pushed_data) > self.MAX_PUSHED:
            oldest = next(iter(self._pushed_data))
            del self._pushed_data[oldest]
        if not msg.then:
            return Done()

        successor, *rest = msg.then
        timeout = RPC_TIMEOUT * len(msg.then)  # the reply waits for the whole rest of the chain
        if await self.ask(successor, Push(msg.id, msg.data, rest), timeout):
            return Done()
        return Error(RETRY, f"{successor} doesn't have the data")

    @on(Write)
    async def write(self, msg, sender):
        """The primary puts all writes to a chunk in one order."""
        async with self._locks.setdefault(msg.handle, asyncio.Lock()):
            lease = self._leases.get(msg.handle)
            version = self.versions.get(msg.handle)
            data = self._pushed_data.pop(msg.id, None)
            if lease is None or not lease.version == version == msg.version or data is None:
                return Error(
                    RETRY, f"{self.id} isn't the primary of chunk {msg.handle}, or has no data"
                )
            offset = len(self.chunks[msg.handle]) if msg.offset is None else msg.offset
            fits = offset + len(data) <= CHUNK
            if not fits:
                # An empty write at the end pads the chunk, here and at the secondaries.
                offset = CHUNK
                data = ""
            self.put(msg.handle, offset, data)
            serial = self._serials.get(msg.handle, 0) + 1
            self._serials[msg.handle] = serial
            order = Apply(msg.handle, version, serial, msg.id if fits else "", offset)
            if not await self.forward(order, lease.secondaries):
                return Error(RETRY, "not every replica has it")
            return Written(offset) if fits else Full()

    async def forward(self, order, secondaries):
        """Send the write `order` to the `secondaries`. Returns whether all have applied it."""
        return all(await asyncio.gather(*(self.ask(server, order) for server in secondaries)))

    @on(Apply)
    def apply(self, msg, sender):
        """Apply a write from the primary, if it has the right version and comes in order."""
        data = self._pushed_data.pop(msg.id, None) if msg.id else ""
        if self.versions.get(msg.handle) != msg.version or data is None:
            return Error(RETRY, f"{self.id} cannot apply this write")
        if msg.serial <= self._serials.get(msg.handle, 0):
            return Error(RETRY, "a later write has already been applied")
        self._serials[msg.handle] = msg.serial
        self.put(msg.handle, msg.offset, data)
        return Done()

    # --- The master's requests

    @on(Advance)
    def advance(self, msg, sender):
        """Move a replica to a new version, which voids any lease on the old one."""
        version = self.versions.get(msg.handle, 0)
        if version == msg.new:
            return Done()
        if not msg.old <= version < msg.new:
            return Error(RETRY, f"{self.id} has version {version}")
        self.store(msg.handle, msg.new, self.chunks.get(msg.handle, ""))
        self._leases.pop(msg.handle, None)
        self._serials.pop(msg.handle, None)
        return Done()

    @on(Lease)
    def become_primary(self, msg, sender):
        """Accept a lease on the current version of a chunk."""
        if self.versions.get(msg.handle) != msg.version:
            return Error(RETRY, f"{self.id} has a different version")
        self._leases[msg.handle] = msg
        self.after(msg.seconds, self.lease_ends, msg)
        return Done()

    def lease_ends(self, lease):
        """Stop acting as primary when `lease` expires."""
        if self._leases.get(lease.handle) == lease:
            del self._leases[lease.handle]

    @on(Clone)
    async def clone(self, msg, sender):
        """Re-replication: copy a chunk from another server."""
        answer = await self.ask(msg.source, Read(msg.handle, msg.version))
        if answer is None:
            return Error(RETRY, f"{msg.source} doesn't answer")
        if self.versions.get(msg.handle, 0) < msg.version:
            self.store(msg.handle, msg.version, answer.text)
        return Done()


def _without(mapping, key):
    return {other: value for other, value in mapping.items() if other != key}
