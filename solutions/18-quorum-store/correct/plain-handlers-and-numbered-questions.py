class Server(Node):
    """Everything is on the disk, and nowhere else."""

    @on(Query, Update)
    def tell(self, msg, sender):
        value, version = self.disk.get(msg.key, ("", (0,)))
        if isinstance(msg, Update) and msg.version > version:
            value, version = self.disk[msg.key] = msg.value, msg.version
        return Copy(key=msg.key, value=value, version=version, number=msg.number)


class Client(Node):
    """Plain handlers: each question has a number, its answers, and what comes next."""

    def start(self):
        self.number = 1_000_000 * self.disk.get("boots", 0)  # every boot has numbers of its own
        self.disk["boots"] = self.disk.get("boots", 0) + 1
        self.answers = {}  # number -> {server: version}
        self._questions = {}  # number -> message, what comes next, the newest Copy

    def ask(self, kind, then, **fields):
        self.number += 1
        self.answers[self.number] = {}
        self._questions[self.number] = [kind(number=self.number, **fields), then, None]
        self.send_again(self.number)

    def send_again(self, number):
        if number in self.answers and len(self.answers[number]) < 2:
            for server in SERVERS:
                if server not in self.answers[number]:
                    self.send(server, self._questions[number][0])
            self.after(0.25, self.send_again, number)

    @on(Copy)
    def heard(self, msg, server):
        if msg.number not in self.answers or server in self.answers[msg.number]:
            return
        answers = self.answers[msg.number]
        question = self._questions[msg.number]
        answers[server] = msg.version
        if question[2] is None or msg.version > question[2].version:
            question[2] = msg
        newest = question[2]
        if len(answers) == 2:
            question[1](newest, len(set(answers.values())) == 1)
        if len(answers) == 3:
            if type(question[0]) is Query and msg.version < newest.version:
                self.ask(
                    Update, lambda *_: None, key=msg.key, value=newest.value, version=newest.version
                )
            del self.answers[msg.number], self._questions[msg.number]

    @on(Read)
    def read(self, msg, customer):
        later = self.later()

        def found(newest, agreed):
            def done(*_):
                self.answer(later, Value(value=newest.value))

            if agreed:
                done()
            else:
                self.ask(Update, done, key=msg.key, value=newest.value, version=newest.version)

        self.ask(Query, found, key=msg.key)
        return later

    @on(Write)
    def write(self, msg, customer):
        later = self.later()

        def found(newest, agreed):
            version = (newest.version[0] + 1, self.id, self.number)
            self.ask(
                Update,
                lambda *_: self.answer(later, Written()),
                key=msg.key,
                value=msg.value,
                version=version,
            )

        self.ask(Query, found, key=msg.key)
        return later
