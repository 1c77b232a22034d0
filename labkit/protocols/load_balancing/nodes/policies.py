"""Policies of a load balancer: which server gets the next request?

Each is made with the servers' names and a source of random numbers, and asked `choose(open)`, where
`open` says how many requests each server has not answered yet.
"""


class Random:
    """Any server. It needs to know nothing, so many balancers can do it without speaking to each
    other.
    """

    def __init__(self, servers, random):
        self.servers = list(servers)
        self.random = random

    def choose(self, open):
        return self.random.choice(self.servers)


class RoundRobin(Random):
    """One after the other, and again from the first."""

    turn = -1

    def choose(self, open):
        self.turn = (self.turn + 1) % len(self.servers)
        return self.servers[self.turn]


class LeastConnections(Random):
    """The server with the fewest open requests; of several, any.

    Also called join the shortest queue.
    """

    def choose(self, open):
        fewest = min(open[server] for server in self.servers)
        return self.random.choice([server for server in self.servers if open[server] == fewest])


class TwoChoices(Random):
    """The power of two choices: look at two servers drawn at random and take the one with fewer
    open requests (Azar, Broder, Karlin and Upfal, "Balanced Allocations", 1999; Mitzenmacher, "The
    Power of Two Choices in Randomized Load Balancing", 2001).
    """

    CHOICES = 2

    def choose(self, open):
        drawn = self.random.sample(self.servers, min(self.CHOICES, len(self.servers)))
        return min(drawn, key=open.__getitem__)
