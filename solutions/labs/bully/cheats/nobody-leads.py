# loses.highest = ["Highest node leads", "never-wins"]
# loses.crash = ["Highest node leads", "never-wins"]
# loses.during = ["Highest node leads", "never-wins"]
# loses.return = ["Highest node leads", "never-wins"]
# loses.messages = ["Highest node leads", "never-wins"]


class Bully(Elector):
    def start(self):
        self.take(None)
