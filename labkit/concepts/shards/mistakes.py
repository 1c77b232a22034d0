"""Wrong answers to the exercise shards."""

from labkit.course.mistakes import Mistake

WHO = "if self.owns(shard) and shard in self.stores:"
TAKES = "if msg.config == self.config.number and msg.shard not in self.stores:"
CONFIRMED = """                await self.call(self.config.owners[shard], msg, timeout=0.1)
                del self.stores[shard], self.disk[shard]
"""
BUSY = """if len(self.stores) < self.config.owners.count(self.id) or not all(map(self.owns, self.stores)):
            return None
        """

ASKS = """        try:
            config = await self.call("controller", GetConfig(number=self.config.number + 1), timeout=0.1)
        except TimeoutError:
            return
        if config.number == self.config.number + 1:
"""

MISTAKES = (
    Mistake(
        "deals out all shards anew",
        [("        return self.decide(servers, owners)\n\n    def decide",
          "        if servers != self.configs[-1].servers:\n"
          "            owners = [servers[shard % len(servers)] for shard in range(SHARDS)]\n"
          "        return self.decide(servers, owners)\n\n    def decide")],
        {"shares": "would be enough"},
    ),
    Mistake(
        "a new server gets nothing",
        [("if None not in owners and owners.count(rich) <= owners.count(poor) + 1:", "if None not in owners:")],
        {"shares": "No server should have two more"},
    ),
    Mistake(
        "begins a configuration for nothing",
        [("if (servers, owners) != (self.configs[-1].servers, self.configs[-1].owners):", "if True:")],
        {"shares": "though nothing had to change"},
    ),
    Mistake(
        "shares out again after a Move",
        [("        return self.decide(self.configs[-1].servers, owners)",
          "        servers = self.configs[-1].servers\n"
          "        poor, rich = min(servers, key=owners.count), max(servers, key=owners.count)\n"
          "        if owners.count(rich) > owners.count(poor) + 1:\n"
          "            owners[owners.index(rich)] = poor\n"
          "        return self.decide(servers, owners)")],
        {"shares": "Move(shard="},
        seed=1,
    ),
    Mistake(
        "forgets the old configurations",
        [("        known = msg.number is not None and msg.number < len(self.configs)\n", "        known = False\n")],
        {"shares": "It should be configuration"},
    ),
    Mistake(
        "keeps the configurations in memory",
        [('            self.disk["configs"] = self.configs\n', "")],
        {"controller": "What it has told anybody must be on its disk"},
    ),
    Mistake(
        "writes a configuration down after it has told it",
        [('            self.disk["configs"] = self.configs\n',
          '            self.after(0.05, lambda: self.disk.update(configs=self.configs))\n')],
        {"controller": "What it has told anybody must be on its disk"},
    ),
    Mistake(
        "answers for a shard that it is giving away",
        [(WHO, "if shard in self.stores:")],
        {"moves": "isn't its own any more"},
    ),
    Mistake(
        "begins with an empty store",
        [("            if all(shard in self.stores for shard in range(SHARDS) if self.owns(shard)):\n", "            if True:\n"),
         ("if config.number == 1 and config.owners[shard] == self.id:", "if config.owners[shard] == self.id and shard not in self.stores:")],
        {"moves": "A new owner has to wait"},
    ),
    Mistake(
        "gives away the data without the answers",
        [("store=vars(self.stores[shard]))", 'store={"data": self.stores[shard].data})')],
        {"lost": "the whole Store has to move"},
        seed=1,
    ),
    Mistake(
        "takes a copy again when it comes twice",
        [(TAKES, "if msg.config == self.config.number:")],
        {"lost": "How does a server know that a copy is old"},
        seed=1,
    ),
    Mistake(
        "takes any copy of a shard that it is waiting for",
        [(TAKES, "if self.owns(msg.shard) and msg.shard not in self.stores:")],
        {"lost": "How does a server know that a copy is old"},
        seed=3,
    ),
    Mistake(
        "confirms a shard that isn't on its disk",
        [("            self.disk[msg.shard] = msg.store\n", ""),
         ("del self.stores[shard], self.disk[shard]", "del self.stores[shard]; self.disk.pop(shard, None)")],
        {"crashes": "before the server confirms it"},
        seed=1,
    ),
    Mistake(
        "sends a shard once",
        [("            except TimeoutError:\n                pass\n\n    @on(Shard)",
          "            except TimeoutError:\n                break\n\n    @on(Shard)"),
         ("            await gather(", "            if not self.stores.keys() <= {n for n in range(SHARDS) if self.owns(n)} and self.sent == self.config.number:\n"
          "                await self.sleep(0.07)\n                continue\n            self.sent = self.config.number\n            await gather("),
         ("        self.stores = {}\n", "        self.stores, self.sent = {}, 0\n")],
        {"lost": "Messages get lost"},
    ),
    Mistake(
        "forgets a shard as it sends it",
        [("        while shard in self.stores:\n", "        to = self.config.owners[shard]\n        del self.stores[shard], self.disk[shard]\n        while True:\n"),
         (CONFIRMED, "                await self.call(to, msg, timeout=0.1)\n                break\n")],
        {"crashes": "until the new owner"},
        seed=4,
    ),
    Mistake(
        "writes the configuration, and then what it gives away",
        [('        self.config = self.disk.get("config", NOBODY)\n        self.stores = {}\n',
          '        self.config = self.disk.get("config", NOBODY)\n'
          '        self.stores, self.leaving = {}, self.disk.get("leaving", [])\n'),
         ("for shard in list(self.stores) if not self.owns(shard)", "for shard in self.leaving if shard in self.stores"),
         ('            self.config = self.disk["config"] = config\n',
          '            self.config = self.disk["config"] = config\n'
          '            self.leaving = self.disk["leaving"] = [one for one in self.stores if not self.owns(one)]\n')],
        {"crashes": "in one write"},
        seed=2,
    ),
    Mistake(
        "leaves on the disk what has moved away",
        [("del self.stores[shard], self.disk[shard]", "del self.stores[shard]")],
        {"moves": "forget it, in memory and on the disk"},
    ),
    Mistake(
        "keeps everybody waiting during a move",
        [("        shard = shard_of(msg.command.key)\n        " + WHO, "        shard = shard_of(msg.command.key)\n        " + BUSY + WHO)],
        {"moves": "no reason to let others wait"},
        seed=1,
    ),
    Mistake(
        "answers before it is on the disk",
        [("            self.disk[shard] = vars(self.stores[shard])\n", "            self.after(0.05, self.save, shard)\n"),
         ("    def owns(self, shard):", "    def save(self, shard):\n        if shard in self.stores:\n"
          "            self.disk[shard] = vars(self.stores[shard])\n\n    def owns(self, shard):")],
        {"one": "must be on its disk"},
    ),
    Mistake(
        "goes to the newest configuration at once",
        [("GetConfig(number=self.config.number + 1)", "GetConfig()"),
         ("if config.number == self.config.number + 1:", "if config.number > self.config.number:")],
        {"lost": "leaves a configuration out"},
    ),
    Mistake(
        "asks who owns what at every try",
        [("if self.now > self.asked + 0.2:", "if True:")],
        {"one": "Remember who owns what"},
    ),
    Mistake(
        "asks who owns what only once",
        [("if self.now > self.asked + 0.2:", "if self.asked < 0:")],
        {"moves": "Who can tell"},
    ),
    Mistake(
        "believes an old configuration",
        [(ASKS, """        self.send("controller", GetConfig(number=self.config.number + 1))

    @on(Config)
    def adopt(self, config, sender):
        if config.number != self.config.number:
""")],
        {"controller": "look at the number"},
        seed=1,
    ),
)  # fmt: skip
