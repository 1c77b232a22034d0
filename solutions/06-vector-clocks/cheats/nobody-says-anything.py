# loses = ["stamps", "compare", "causes", "once", "restart"]


class Member(Chatter):
    def say(self, text):
        pass
