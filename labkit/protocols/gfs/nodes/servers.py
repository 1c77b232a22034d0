"""The Google File System: a master that knows where everything is, and chunk servers that have it.

Sanjay Ghemawat, Howard Gobioff and Shun-Tak Leung, "The Google File System", SOSP 2003. Data flows
from the client along a chain of servers, control from the primary to its secondaries (sections 3.1
to 3.3). The master clones what has too few replicas (4.3), collects garbage (4.4), and tells stale
replicas by their version (4.5). Checksums find corruption on disk (5.2).

Three things are smaller here. A chunk holds 64 characters instead of 64 MB, so that you can see it.
A chunk server reports all its chunks in each heartbeat. And the master keeps its whole state on the
disk, where the paper has an operation log.

One thing is stricter. A lease may arrive late, so the master can't be sure that it has ended. It is
the version that stops an old primary: a write needs every replica of its version, and no replica is
cloned before it has a newer one.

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

    COPIES = 3
    LEASE = 0.6  # seconds; in the paper, 60
    SILENCE = 0.35  # seconds without a heartbeat, after which a server counts as lost

    async def start(self):
        # files: each name with the handles of its chunks. versions: by handle; a replica with a
        # lower one is stale
        self.files, self.versions = self.disk.get("namespace", ({}, {}))
        self.replicas = {}  # handle: the servers that have it. They tell; it isn't kept on the disk
        self._heard = {}
        self._leases = {}  # handle: the primary, then the secondaries
        for handle in self.versions:
            self.note_lease(handle, [])  # an old one may still last
        self._busy = set()
        while True:
            await self.sleep(0.1)
            await self.scan()

    def save(self):
        """Write the namespace and the chunk versions to the disk."""
        self.disk["namespace"] = self.files, self.versions

    def draw_number(self, key):
        """The next value of the durable counter `key`, which increases even across crashes."""
        self.disk[key] = number = self.disk.get(key, 0) + 1
        return number

    # --- the namespace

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

    # --- leases and versions

    def alive(self, server):
        """Whether a heartbeat from `server` has arrived within `SILENCE`."""
        return self.now - self._heard.get(server, -1) < self.SILENCE

    def is_free(self, handle):
        """Whether neither the chunk `handle` nor its list of replicas is being changed."""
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
        """Give the chunk `handle` a new version, then a primary. Returns whether that succeeded."""
        members = await self.advance(handle)
        if not members or not await self.ask(
            members[0], Lease(handle, self.versions[handle], members[1:], self.LEASE)
        ):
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
        members = (self.replicas.get(handle, []) if old else self.emptiest())[: self.COPIES]
        while members and handle in self.versions:
            new = self.draw_number("version")
            answers = await asyncio.gather(
                *(self.ask(server, Advance(handle, old, new)) for server in members)
            )
            # A silent server may have advanced too. And the message that makes an empty chunk may
            # come again.
            if all(answers) and old and handle in self.versions:
                self.versions, self.replicas = (
                    self.versions | {handle: new},
                    self.replicas | {handle: members},
                )
                self.save()
                return members
            members = list(compress(members, answers))
            old = new
        return []

    # --- replicas

    @on(HeartBeat)
    def heard(self, msg, sender):
        """Handle a server's report of its chunks.

        It may be stale for chunks that are being changed.
        """
        self._heard[sender] = self.now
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
        left = [other for other in self.replicas[handle] if other != server]
        self.replicas = self.replicas | {handle: left}

    def emptiest(self):
        """The live servers, those with the fewest chunks first."""
        count = {server: 0 for server in self._heard if self.alive(server)}
        for servers in self.replicas.values():
            for server in servers:
                count[server] = count.get(server, 0) + 1
        return sorted(
            (server for server in count if self.alive(server)),
            key=lambda server: (count[server], server),
        )

    async def scan(self):
        """Forget servers that are lost.

        Then repair one chunk with too few or too many replicas, the fewest first.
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
        wrong = [handle for handle, count in counts.items() if count not in (0, self.COPIES)]
        if wrong:
            handle = min(wrong, key=counts.get)
            self._busy.add(handle)
            if counts[handle] < self.COPIES:
                await self.clone(handle)
            else:
                await self.advance(handle)  # which makes the spare ones stale
            self._busy.discard(handle)

    async def clone(self, handle):
        """Copy the chunk `handle` to one more server, if it has too few replicas."""
        have = self.replicas.get(handle, [])
        free = [server for server in self.emptiest() if server not in have]
        if have and free and len(have) < self.COPIES:
            version = await self.seal(handle, have[0])
            if version and await self.ask(free[0], Clone(handle, version, have[0])):
                self.remember(free[0], handle)

    async def seal(self, handle, server):
        """Move the replica of `handle` on `server` to a version without a lease, which stops
        writes.

        Returns it.
        """
        new = self.draw_number("version")
        return new if await self.ask(server, Advance(handle, self.versions[handle], new)) else None


def checksum(version, text):
    """It covers the version too: a spoilt one could make a stale replica look new."""
    return zlib.crc32(f"{version} {text}".encode())


class ChunkServer(Machine):
    """Stores chunk replicas, and orders the writes to those for which it holds a lease."""

    def start(self):
        self.chunks = {}  # handle: its text
        self.versions = {}
        self._pushed = {}  # data that came along the chain, and isn't written yet
        self._leases = {}  # handle: the lease, while this server is its primary
        self._locks = {}
        self._serials = {}  # handle: the number of the last order
        for handle in self.disk:
            self.load(handle)
        self.every(0.1, self.beat)
        self.beat()

    def beat(self):
        """Report the stored chunks and their versions to the master."""
        self.send(MASTER, HeartBeat(self.versions))

    # --- the disk

    def load(self, handle):
        """Load the chunk `handle` from the disk, unless its checksum shows corruption (section
        5.2).
        """
        try:
            version, text, stored = self.disk[handle]
        except OSError:
            return
        if checksum(version, text) == stored:
            self.chunks[handle] = text
            self.versions[handle] = version

    def store(self, handle, version, text):
        """Store this `version` and `text` of the chunk `handle` durably, with a checksum."""
        self.disk[handle] = version, text, checksum(version, text)
        self.chunks, self.versions = self.chunks | {handle: text}, self.versions | {handle: version}

    def put(self, handle, offset, data):
        """Write `data` at `offset` in the chunk `handle`, padding any gap before it."""
        text = self.chunks[handle].ljust(offset, PAD)
        self.store(handle, self.versions[handle], text[:offset] + data + text[offset + len(data) :])

    @on(Garbage)
    def collect(self, msg, sender):
        """Garbage collection: delete the replicas that the master reports as orphaned or stale."""
        for handle, version in msg.chunks.items():
            if self.versions.get(handle, version + 1) <= version:
                del self.disk[handle]
                self.chunks = {
                    other: text for other, text in self.chunks.items() if other != handle
                }
                self.versions = {
                    other: version for other, version in self.versions.items() if other != handle
                }

    # --- reading and writing

    @on(Read)
    def read(self, msg, sender):
        """Serve a read, unless this replica is stale."""
        if self.versions.get(msg.handle, -1) < msg.version:
            return Error(RETRY, f"{self.id} has an older version of chunk {msg.handle}, or none")
        return Data(self.chunks[msg.handle])

    @on(Push)
    async def push(self, msg, sender):
        """Buffer the data, and forward it along the chain of replicas, so that each machine sends
        it only once.
        """
        self._pushed[msg.id] = msg.data
        if len(self._pushed) > 20:
            del self._pushed[next(iter(self._pushed))]
        if not msg.then or await self.ask(
            msg.then[0], Push(msg.id, msg.data, msg.then[1:]), 0.2 * len(msg.then)
        ):
            return Done()
        return Error(RETRY, f"{msg.then[0]} doesn't have the data")

    @on(Write)
    async def write(self, msg, sender):
        """The primary puts all writes to a chunk in one order."""
        async with self._locks.setdefault(msg.handle, asyncio.Lock()):
            lease = self._leases.get(msg.handle)
            version = self.versions.get(msg.handle)
            data = self._pushed.pop(msg.id, None)
            if lease is None or not lease.version == version == msg.version or data is None:
                return Error(
                    RETRY, f"{self.id} isn't the primary of chunk {msg.handle}, or has no data"
                )
            offset = len(self.chunks[msg.handle]) if msg.offset is None else msg.offset
            fits = offset + len(data) <= CHUNK
            if not fits:
                # pads the chunk, here and at the secondaries
                offset = CHUNK
                data = ""
            self.put(msg.handle, offset, data)
            self._serials[msg.handle] = serial = self._serials.get(msg.handle, 0) + 1
            order = Apply(msg.handle, version, serial, msg.id if fits else "", offset)
            if not await self.forward(order, lease.secondaries):
                return Error(RETRY, "not every replica has it")
            return Written(offset) if fits else Full()

    async def forward(self, order, secondaries):
        """Send the write `order` to the `secondaries`. Returns whether all have applied it."""
        return all(await asyncio.gather(*(self.ask(server, order) for server in secondaries)))

    @on(Apply)
    def apply(self, msg, sender):
        """Apply a write, unless its version is wrong, its data is missing, or a later write came
        first.
        """
        data = self._pushed.pop(msg.id, None) if msg.id else ""
        if self.versions.get(msg.handle) != msg.version or data is None:
            return Error(RETRY, f"{self.id} cannot apply this write")
        if msg.serial <= self._serials.get(msg.handle, 0):
            return Error(RETRY, "a later write has already been applied")
        self._serials[msg.handle] = msg.serial
        self.put(msg.handle, msg.offset, data)
        return Done()

    # --- what the master asks for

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
