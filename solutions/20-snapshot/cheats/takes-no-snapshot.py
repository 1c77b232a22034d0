# loses = ["cut", "told", "channels", "several", "overtaking"]


class Bank(Branch):
    def begin(self, snapshot):
        pass
