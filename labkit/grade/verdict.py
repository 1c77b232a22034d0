"""What each part of an exercise earns: a strict run grants points, and a wide search can only take them away.

In a strict run each of the student's nodes is alone in a process, and the referee carries every message; that is slow.
The search runs whole clusters in one process, as a notebook does, and makes failures small; but the student's code is
in that process too, and could change what it reports. So:

- A failure that the search reports counts if a strict run with the same seed fails too.
- Where it reports none, the referee makes a strict run with one of the same seeds. Which one that is, the search is not
  told. The run must also have the same digest. If it doesn't, the program did something else when its nodes were alone:
  from then on, the search counts for nothing, and there are more strict runs.

What does a program gain that tells the two apart? If it behaves better in the search, the digests differ, and it is
judged by strict runs alone. If it runs as usual and only forges the report, it hides failures that the strict run does
not show either: the worst that can happen is that a mistake goes unseen that few runs show.
"""

from dataclasses import replace

import msgspec

from labkit.course import Exercise, Part, PartResult
from labkit.course.awaits import forgotten
from labkit.course.exercise import RUNS, Cause, SearchedPart, causes
from labkit.errors import LabkitError
from labkit.grade import claims, wire
from labkit.grade.budget import Budget
from labkit.grade.processes import Child, Trouble
from labkit.grade.referee import builder
from labkit.grade.sandbox import Sandbox
from labkit.grade.submission import SubmittedProgram

STRICT = 2  # strict runs for each part, if the search can be believed,
ALONE = 4  # and if it can't
BREAKS = 2  # processes of the search that may break before it is given up
SHRINKING = 4  # runs to make a failure small that only strict runs show
SEARCH_SHARE = 0.25  # of the exercise's budget, for the search of one part
CLAIM_LIMIT = 32 << 20  # bytes


class Referee:
    """Judges one submission, part by part. Use it as a context manager: leaving it ends the submission's processes.

    seeds: the secret ones. `printed` and `events` tell what the nodes did in strict runs; `notes` what else there is to
    say. Raises `LoadError` if the cells do not run, and `Trouble` if they break what they run in.
    """

    def __init__(self, exercise: Exercise, program: SubmittedProgram, where: Sandbox, seeds: list[int], budget: Budget):
        self.exercise, self.program, self.seeds = exercise, program, seeds
        self.printed: list[str] = []
        self.notes: list[str] = []
        self.events = 0
        self._where, self._budget = where, budget
        texts = [source for name, source in program.cells if name not in program.given]
        self._slip = next(filter(None, map(forgotten, texts)), "")
        self._believed = True  # whether the search can be believed
        self._told: set[Cause] = set()  # a cause is explained once, however many parts it costs
        self._broken = 0  # how many processes of the search broke
        self._nodes: Child | None = None
        self._whole: Child | None = None
        child = self._nodes = self._started(whole=False)
        try:
            child.load()
        except BaseException:
            self.close()
            raise

    def __enter__(self) -> "Referee":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """End every process of the submission."""
        for child in (self._nodes, self._whole):
            if child is not None:
                child.close()

    def _started(self, whole: bool) -> Child:
        return Child(
            self.program.cells, self.exercise.nodes, self._where, self._budget, self.program.given, whole=whole
        )

    def judge(self, part: Part | SearchedPart) -> PartResult:
        """What a part earns. Raises `Trouble` if a node breaks the rules, or breaks, in a strict run."""
        if self._nodes is None:
            self._nodes = self._started(whole=False)
            self._nodes.command(wire.Command("compile"))
        child = self._nodes
        try:
            result = self._judge(part, child)
            self._told |= causes([result])
            if self._slip and not result.passed:  # the first part that fails may have its reason there
                result, self._slip = replace(result, message=f"{self._slip}. {result.message}"), ""
            return result
        except Exception:
            if child.trouble is None:
                raise
            child.close()  # the next part begins with processes that know nothing of this
            self._nodes = None
            raise child.trouble from None
        finally:
            self.printed, self.events = self.printed + child.printed, self.events + child.events
            child.printed, child.events = [], 0

    def _judge(self, part: Part | SearchedPart, child: Child) -> PartResult:
        seeds = list(self.exercise.seeds_of(part, self.seeds))
        if isinstance(part, SearchedPart):  # all that runs in the sandbox is one node, asked for its steps
            return self._strict(part, child, seeds[:1])[0]
        claim = self._search(part, seeds) if self._believed else None
        if claim is None:
            return self._strict(part, child, seeds[:ALONE])[0]
        reported = _result(part, claim, len(seeds))
        if reported is not None and reported.seed is not None:
            if part.run(builder(child), reported.seed).violation is not None:
                return reported
            self._disbelieve()
            return self._strict(part, child, seeds[:ALONE])[0]
        strict = STRICT if part.runs >= RUNS else 1  # a part has fewer runs than usual if they are long
        seen, digests = self._strict(part, child, seeds[:strict])
        if reported is None or any(claim.digests.get(seed) != digest for seed, digest in digests.items()):
            self._disbelieve()
        elif seen.points == reported.points and part.measure is None:
            return replace(seen, message=f"held in {_runs(len(seeds))}", runs=len(seeds))
        elif seen.points >= reported.points:
            return reported if reported.points < seen.points else seen
        if seen.seed is not None or len(seeds) <= strict:
            return seen
        again = max(ALONE, part.runs) if self._believed else ALONE  # a figure is the mean of as many runs as at home
        return self._strict(part, child, seeds[:again])[0]

    def _strict(self, part: Part | SearchedPart, child: Child, seeds: list[int]) -> tuple[PartResult, dict[int, str]]:
        """Referee a part by runs whose nodes are alone. Returns the runs' digests, too."""
        witness = claims.Witness(builder(child))
        exercise = claims.one_part(self.exercise, part.name)
        (result,) = exercise.evaluate(witness, seeds, shrinking=SHRINKING, told=self._told).parts
        return result, witness.digests

    def _disbelieve(self) -> None:
        self._believed = False
        self.notes.append(
            "the program did something else when each node ran in a process of its own, so it was judged by such runs "
            "alone. Usual causes: nodes that share a global variable or an attribute of their class, time.time() "
            "instead of self.now, and the random module instead of self.random"
        )

    def _search(self, part: Part, seeds: list[int]) -> wire.Claim | None:
        """Referee a part by whole clusters in one process. None if that process broke, or took too long."""
        try:
            if self._whole is None:
                self._whole = self._started(whole=True)
                self._channel = self._whole.start(share=2)
                self._channel.cpu, self._channel.size = SEARCH_SHARE * self.exercise.budget, CLAIM_LIMIT
            asked = wire.Search(self.exercise.name, part.name, sorted(seeds), self._told)
            return wire.decode_claim(self._channel.exchange(wire.encode(asked) + b"\n"))
        except (Trouble, msgspec.MsgspecError):
            if self._whole is not None:
                self._whole.close()
            self._whole, self._broken = None, self._broken + 1
            self._believed = self._broken < BREAKS
            return None


def _runs(number: int) -> str:
    return f"{number} run{'s' * (number != 1)}"


def _result(part: Part, claim: wire.Claim, runs: int) -> PartResult | None:
    """The result that the search reports. None if it makes no sense."""
    try:
        failure = None if claim.failure is None else claims.failure(claim.failure)
    except (msgspec.ValidationError, LabkitError, TypeError, ValueError):
        return None
    points = min(max(claim.points, 0.0), part.points) if failure is None and claim.repeated is None else 0
    return PartResult(part.name, part.title, points, part.points, claim.message[:2_000], runs, failure, claim.repeated)
