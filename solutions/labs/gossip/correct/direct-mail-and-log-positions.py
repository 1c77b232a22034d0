"""No version vectors and no hub: each change is sent to all, and replicas read each other's logs.

A log lists tags and tombstones in the order in which its replica learned them. It is durable and
only grows, so a reader needs to remember only how far it has read.
"""

Fact = tuple[int, str, int, bool]  # element, origin, number, and whether this is a tombstone


class Facts(Message):
    facts: list[Fact]
    log_length: int = 0  # in a reply to Pull


class Pull(Message):
    position: int


class Replica(Node):
    def start(self):
        self._log = [fact for _, fact in sorted(self.disk.items())]
        self._known = set(self._log)
        self._positions = dict.fromkeys(self.peers, 0)
        self._partners = self.random.sample(self.peers, len(self.peers))
        self.every(0.2, self.pull)

    def learn(self, facts):
        for fact in facts:
            if fact not in self._known:
                self.disk[len(self._log)] = fact
                self._log.append(fact)
                self._known.add(fact)

    def change(self, facts):
        self.learn(facts)
        self.broadcast(Facts(facts))

    def live_tags(self):
        return [fact[:3] for fact in self._log if (*fact[:3], True) not in self._known]

    @on(Add)
    def add(self, msg, sender):
        self.change([(msg.element, self.id, len(self._log), False)])
        return AddOk()

    @on(Remove)
    def remove(self, msg, sender):
        self.change([(*tag, True) for tag in self.live_tags() if tag[0] == msg.element])
        return RemoveOk()

    @on(Read)
    def read(self, msg, sender):
        return ReadOk(sorted({tag[0] for tag in self.live_tags()}))

    def pull(self):
        partner = self._partners.pop(0)
        self._partners.append(partner)
        self.send(partner, Pull(self._positions[partner]))

    @on(Pull)
    def send_rest_of_log(self, msg, sender):
        if msg.position < len(self._log):
            self.send(sender, Facts(self._log[msg.position :], len(self._log)))

    @on(Facts)
    def receive_facts(self, msg, sender):
        self.learn(msg.facts)
        self._positions[sender] = max(self._positions[sender], msg.log_length)
