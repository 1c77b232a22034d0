# loses = ["spread", "tail", "trouble", "sticky", "overload"]


class Balancer(Node):
    pass
