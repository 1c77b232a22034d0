# loses = ["register"]


class Replica(Server):
    pass
