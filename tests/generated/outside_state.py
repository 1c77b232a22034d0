"""Each kind of variable that a program can have outside its nodes. The node's class is `Echo`."""

IMPORTS = (
    "import collections, dataclasses, enum, functools, io, itertools, logging, queue, random, re\n"
    "import threading, time, uuid\n"
)
COUNTER = """
def make(n):
    def add():
        nonlocal n; n += 1
    return add, lambda: n
"""
# What the cells define, statements that return whether they have run before, and the variable.
STATE = [
    ("X = []", "X.append(1); return len(X) > 1", "`X`"),
    ("X = 0", "global X; X += 1; return X > 1", "`X`"),
    ("X = -1", "global X; X -= 1; return X < -2", "`X`"),
    ("", "global X; had = 'X' in globals(); X = 1; return had", "`X`"),
    ("X = Y = []", "X.append(1); return len(Y) != 1", "`X` and `Y`"),
    ("X = []\nadd = X.append", "add(1); return len(X) != 1", "`X` and `add`"),
    ("X = {1: []}", "X[1].append(X); return len(X[1]) > 1", "`X`"),
    ("N = object()\nX = [N]", "X.append(1); return X != [N, 1]", "`X`"),
    (
        "X = collections.defaultdict(lambda: Item(n=0))",
        "had = bool(X); return X[1] != Item(n=0) or had",
        "`X`",
    ),
    ("X = itertools.count(5, 2)", "return (next(X), next(X)) != (5, 7)", "`X`"),
    ("X = itertools.count().__next__", "return X()", "`X`"),
    ("X = iter(range(999))", "return next(X)", "`X`"),
    ("X = random.Random(1)", "return X.random() != random.Random(1).random()", "`X`"),
    (
        "import numpy\nX = numpy.random.default_rng(1)",
        "return X.random() != numpy.random.default_rng(1).random()",
        "`X`",
    ),
    ("X = queue.Queue()", "X.put(1); return X.qsize() > 1", "`X`"),
    ("X = threading.Lock()", "return not X.acquire(blocking=False)", "`X`"),
    ("X = io.StringIO()", "X.write('a'); return X.getvalue() != 'a'", "`X`"),
    ("@dataclasses.dataclass\nclass C: n: int\nX = C(0)", "X.n += 1; return X != C(1)", "`X`"),
    ("class R(enum.Enum): A = 1; B = 2\nX = [R.A]", "X.append(R.B); return X != [R.A, R.B]", "`X`"),
    ("", "had = hasattr(Echo, 'last'); Echo.last = 1; return had", "`last` in `Echo`"),
    ("class C: xs = []\nclass C(C): pass", "C().xs.append(1); return len(C.xs) > 1", "`xs` in `C`"),
    ("class C: n = 0\nclass D(C): pass", "D.n += 1; return D.n > 1", "`n` in `D`"),
    ("class C: __ids = itertools.count()", "return next(C._C__ids)", "`__ids` in `C`"),
    ("def f(xs=[]): xs.append(1); return xs", "return len(f()) > 1", "`xs` in `f`"),
    (
        "class C:\n @staticmethod\n def f(*, xs=[]): xs.append(1); return xs",
        "return len(C.f()) > 1",
        "`xs` in `C.f`",
    ),
    ("def f(): f.n += 1\nf.n = 0", "f(); return f.n > 1", "`n` in `f`"),
    (f"{COUNTER}f, g = make(0)", "f(); return g() != 1", "`n` in `f` and `n` in `g`"),
    (f"{COUNTER}X = make(0)", "X[0](); return X[1]() != 1", "`X`"),
    ("@functools.cache\ndef f(): return []", "f().append(1); return len(f()) != 1", "`f`"),
    (
        "class C:\n @staticmethod\n @functools.lru_cache(2)\n def f(): return []",
        "C.f().append(1); return len(C.f()) != 1",
        "`f` in `C`",
    ),
    (
        "X = itertools.count()\n@dataclasses.dataclass\n"
        "class C: n: int = dataclasses.field(default_factory=lambda: next(X))",
        "return C().n",
        "`X`",
    ),
]
UNCOPYABLE = [
    ("X = (n for n in range(999))", "next(X)", "`X`"),
    ("class M(Message): id: int = random.getrandbits(30)", "M()", "`id` in `M`"),
    (
        "import msgspec\nX = itertools.count()\n"
        "class M(Message): id: int = msgspec.field(default_factory=X.__next__)",
        "M()",
        "`id` in `M`",
    ),
]
CONSTANTS = [
    ("X = {1: [2.5, float('nan')], object(): {object(), 'a'}}", "X[1]"),
    ("X = random.Random(1).random()", "X"),
    ("X = time.perf_counter()", "X"),
    ("from random import choice, random as draw", "choice('ab'), draw()"),
    ("from time import monotonic\nfrom datetime import datetime", "monotonic(), datetime.now()"),
    ("from asyncio import sleep\nfrom uuid import uuid4\nfrom time import *", "sleep, uuid4()"),
    ("from urllib.parse import urlsplit", "urlsplit('a://b')"),
    ("X = logging.getLogger('echo'), re.compile('a')", "X[0].info(X[1].match('a'))"),
    ("class F(enum.Flag): A = 1; B = 2", "F.A | F.B, ~F.A"),
    ("@dataclasses.dataclass\nclass C: n: int\nX = C(0)", "self.disk['x'] = self.x = X"),
    ("from datetime import datetime\nX = datetime.now, open, time.time", "X[0]()"),
    ("from numpy.random import default_rng\nfrom os import urandom", "default_rng(), urandom(1)"),
    ("X = Item(n=1)", "self.x = X"),
    ("X = functools.partial(max, 1)", "X(2), vars(X)"),
    ("@functools.singledispatch\ndef f(x): pass", "f(1)"),
    ("class C:\n n = 0", "C().n += 1"),
    ("lazy import wave\nlazy from tabnanny import NannyNag", "wave.Error, NannyNag"),
]
