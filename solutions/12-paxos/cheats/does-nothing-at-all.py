# loses = ["crash", "first", "uninvited", "alone", "one", "majority", "log", "churn"]


schedules = {}


class Paxos(Node):
    pass
