"""Wrong answers to the exercise raft-election."""

from labkit.course.mistakes import Mistake

MISTAKES = (
    Mistake(
        "votes twice in a term", [("and self.voted_for in (None, msg.candidate)", "")], {"memory": "", "chaos": ""}
    ),
    Mistake(
        "never times out",
        [("self.after(self.timeout(), self.stand)", "self.after(1e9, self.stand)")],
        {"quiet": "", "succession": ""},
    ),
    Mistake(
        "does not wait for the leader",
        [('self.role = "follower"\n        self.election_timer.reset(self.timeout())', 'self.role = "follower"')],
        dict.fromkeys(("quiet", "succession", "minority", "memory"), "and stood for election all the same"),
    ),
    Mistake(
        "elects with a minority",
        [("if 2 * len(self.votes) > len(self.peers) + 1:", "if len(self.votes) >= 2:")],
        {"minority": "", "chaos": ""},
    ),
    Mistake(
        "forgets its term and vote in a crash",
        [('self.disk["term"], self.disk["voted_for"] = term, voted_for', "pass")],
        {"memory": "", "chaos": ""},
    ),
    Mistake(
        "forgets its vote in a crash",
        [('self.disk["voted_for"] = term, voted_for', 'self.disk["_"] = term, None')],
        {"memory": ""},
        seed=7,
    ),
    Mistake(
        "everybody waits as long",
        [("return self.random.uniform(0.150, 0.300)", "return 0.2")],
        {"quiet": "", "succession": ""},
    ),
    Mistake("does not step down", [('self.role = "follower"\n            if not', "if not")], {"minority": ""}, seed=7),
    Mistake(
        "sends no heartbeats", [("self.heartbeats = self.every(0.050, self.heartbeat)", "pass")], {"quiet": ""}, seed=6
    ),
    Mistake(
        "counts votes of old terms",
        [("and msg.granted and msg.term == self.term", "and msg.granted")],
        {"chaos": ""},
        seed=7,
    ),
    Mistake(
        "leads with its election timer running",
        [("                self.election_timer.cancel()\n", "")],
        {"quiet": "stood for election against itself", "succession": "", "minority": ""},
    ),
    Mistake(
        "stays a candidate when another leads",
        [('        self.role = "follower"\n        self.election_timer.reset', "        self.election_timer.reset")],
        {"memory": "is one still"},
    ),
    Mistake(
        "counts a vote that comes twice",
        [("self.votes = {self.id}", "self.votes = [self.id]"), ("self.votes | {sender}", "[*self.votes, sender]")],
        {"chaos": "vote came twice"},
        seed=2,
    ),
    Mistake("counts refusals", [("and msg.granted and", "and")], {"chaos": ""}),
    Mistake(
        "claims to lead",
        [('self.role = "follower"\n        self.term', 'self.role = "leader"\n        self.term')],
        {"quiet": "", "minority": ""},
    ),
    Mistake(
        "stands in its old term",
        [("self.promise(self.term + 1, self.id)", "self.promise(self.term, self.id)")],
        {"succession": "", "chaos": ""},
    ),
)
