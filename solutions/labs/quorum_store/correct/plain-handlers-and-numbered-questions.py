class Server(Node):
    """Keeps its copies only on the disk."""

    @on(Query, Update)
    def tell(self, msg, sender):
        value, version = self.disk.get(msg.key, ("", (0,)))
        if isinstance(msg, Update) and msg.version > version:
            value = msg.value
            version = msg.version
            self.disk[msg.key] = (value, version)
        return Copy(key=msg.key, value=value, version=version, number=msg.number)


class Question:
    """A message to all servers, and a callback for the moment when a majority has replied."""

    def __init__(self, message, then):
        self.message = message
        self.then = then  # called with the newest Copy, and whether the majority agrees
        self.newest = None


class Client(Node):
    """Uses callbacks instead of coroutines, and matches replies to questions by their numbers."""

    def start(self):
        self.number = 1_000_000 * self.disk.get("boots", 0)  # every boot has numbers of its own
        self.disk["boots"] = self.disk.get("boots", 0) + 1
        self.answers = {}  # number -> {server: version}
        self._questions = {}  # number -> Question

    def ask(self, kind, then, **fields):
        self.number += 1
        self.answers[self.number] = {}
        self._questions[self.number] = Question(kind(number=self.number, **fields), then)
        self.send_again(self.number)

    def send_again(self, number):
        if number in self.answers and len(self.answers[number]) < 2:
            for server in SERVERS:
                if server not in self.answers[number]:
                    self.send(server, self._questions[number].message)
            self.after(0.25, self.send_again, number)

    @on(Copy)
    def heard(self, msg, server):
        if msg.number not in self.answers or server in self.answers[msg.number]:
            return
        answers = self.answers[msg.number]
        question = self._questions[msg.number]
        answers[server] = msg.version
        if question.newest is None or msg.version > question.newest.version:
            question.newest = msg
        newest = question.newest
        if len(answers) == 2:
            agreed = len(set(answers.values())) == 1
            question.then(newest, agreed)
        if len(answers) == 3:
            if type(question.message) is Query and msg.version < newest.version:  # read repair
                self.ask(
                    Update, lambda *_: None, key=msg.key, value=newest.value, version=newest.version
                )
            del self.answers[msg.number], self._questions[msg.number]

    @on(Read)
    def read(self, msg, user):
        later = self.later()

        def after_query(newest, agreed):
            def done(*_):
                self.answer(later, Value(value=newest.value))

            if agreed:
                done()
            else:
                self.ask(Update, done, key=msg.key, value=newest.value, version=newest.version)

        self.ask(Query, after_query, key=msg.key)
        return later

    @on(Write)
    def write(self, msg, user):
        later = self.later()

        def after_query(newest, agreed):
            version = (newest.version[0] + 1, self.id, self.number)
            self.ask(
                Update,
                lambda *_: self.answer(later, Written()),
                key=msg.key,
                value=msg.value,
                version=version,
            )

        self.ask(Query, after_query, key=msg.key)
        return later
