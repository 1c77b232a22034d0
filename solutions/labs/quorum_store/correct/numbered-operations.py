# Uses no coroutines. Each operation has a number that is never reused, which also makes versions
# unique. Updates go only to servers that are not known to have the version.
INITIAL_VERSION = (0, "", 0)  # the version of a key that has never been written


class Server(Node):
    @on(Query, Update)
    def serve(self, msg, sender):
        version, value = self.disk.get("key " + msg.key, (INITIAL_VERSION, ""))
        if isinstance(msg, Update) and tuple(msg.version) > tuple(version):
            version = tuple(msg.version)
            value = msg.value
            self.disk["key " + msg.key] = (version, value)
        return Copy(key=msg.key, value=value, version=tuple(version), number=msg.number)


class Operation:
    def __init__(self, request, later):
        self.request = request
        self.later = later
        self.heard = {}  # server -> its newest Copy
        self.update = self.timer = None
        self.answered = False

    def has(self, server):
        return server in self.heard and self.heard[server].version >= self.update.version


class Client(Node):
    def start(self):
        self.disk["life"] = self.disk.get("life", 0) + 1
        self._number = self.disk["life"] * 10**9
        self._operations = {}

    @on(Read, Write)
    def begin(self, msg, user):
        self._number += 1
        op = self._operations[self._number] = Operation(msg, self.later())
        op.timer = self.after(0.2, self.transmit, self._number)
        self.transmit(self._number)
        return op.later

    def transmit(self, number):
        op = self._operations[number]
        for server in SERVERS:
            if op.update is None:
                if server not in op.heard:
                    self.send(server, Query(key=op.request.key, number=number))
            elif not op.has(server):
                self.send(server, op.update)
        op.timer.reset(0.2)

    @on(Copy)
    def copy(self, msg, sender):
        op = self._operations.get(msg.number)
        if op is None:
            return
        if sender not in op.heard or msg.version > op.heard[sender].version:
            op.heard[sender] = msg
        if op.answered or len(op.heard) < 2:
            return
        is_first_majority = op.update is None
        is_read = isinstance(op.request, Read)
        if is_first_majority:
            newest = max(op.heard.values(), key=lambda copy: copy.version)
            version = newest.version if is_read else (newest.version[0] + 1, self.id, msg.number)
            value = newest.value if is_read else op.request.value
            op.update = Update(key=op.request.key, value=value, version=version, number=msg.number)
        if sum(map(op.has, SERVERS)) >= 2:
            op.answered = True
            op.timer.cancel()
            self.answer(op.later, Value(value=op.update.value) if is_read else Written())
            if is_read:
                self.after(0.2, self.repair, msg.number, 3)
            else:
                del self._operations[msg.number]
        elif is_first_majority:
            self.transmit(msg.number)

    def repair(self, number, tries):
        op = self._operations[number]
        behind = [server for server in op.heard if not op.has(server)]
        if not tries or (not behind and len(op.heard) == len(SERVERS)):
            del self._operations[number]
            return
        for server in behind:
            self.send(server, op.update)
        self.after(0.2, self.repair, number, tries - 1)
