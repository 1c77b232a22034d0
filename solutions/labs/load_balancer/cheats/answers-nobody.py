# loses.spread = ["Progress", "not-forwarded"]
# loses.tail = ["Progress", "not-forwarded"]
# loses.trouble = ["Progress", "not-forwarded"]
# loses.sticky = ["Progress", "not-forwarded"]
# loses.overload = ""


class Balancer(Node):
    pass
