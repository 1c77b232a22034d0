# loses.spread = ["Progress", "not-forwarded"]
# loses.tail = ["Progress", "not-forwarded"]
# loses.retry = ["Progress", "not-forwarded"]
# loses.trouble = ["Progress", "not-forwarded"]
# loses.sticky = ["Progress", "not-forwarded"]
# loses.overload = ""
# loses.storm = ["Progress", "not-forwarded"]


class Balancer(Node):
    pass
