# loses = ["spread", "tail", "trouble", "sticky", "overload"]


class Balancer(Node):
    @on(Order)
    def order(self, msg, sender):
        return Busy(number=msg.number)
