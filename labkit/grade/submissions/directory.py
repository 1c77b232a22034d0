"""Finds the student or group that a path names, by an id, a login or a name anywhere in it.

Only whole words match, so `ann` is not found in `joanna` or `ann2`. The longest match wins, so
`ann-marie` is not `ann`. The outermost part of a path that names anybody decides, because an LMS
names the folders, whereas a student may give a file a classmate's name.
"""

from collections import Counter, defaultdict
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import combinations

from labkit.grade.submissions.names import lower_case, spellings, words
from labkit.grade.submissions.path_times import ATTEMPT_NUMBER, without_times
from labkit.grade.submissions.policies import GroupMembership, Policies
from labkit.grade.submissions.roster import Roster

# Beside a name, these words describe the file. Any other word may be part of a stranger's name.
FILE_WORDS = (
    "assignment",
    "attempt",
    "final",
    "fixed",
    "lab",
    "late",
    "new",
    "old",
    "solution",
    "submission",
    "untitled",
)
MAX_SHORT_NUMBER = 2  # digits. Such a number is more often a lab's or a week's than a student's.
MAX_WORDS = 60  # how many words of a name are searched, since the search is quadratic

Labels = tuple[str, ...]  # the parts of a path, without the file's extension


@dataclass(frozen=True)
class Match:
    """Whom a path names.

    Attributes:
        ids: The students or groups. Several mean that the path is ambiguous.
        depth: The index of the part of the path that names them.
        is_certain: False if the path may also belong to someone who is not on the roster.
        partners: Everyone whom the path names, if they are members of one group. `ids` then has
            only the first. Whether they share the group in this lab remains to be checked.
    """

    ids: tuple[str, ...] = ()
    depth: int = 0
    is_certain: bool = True
    partners: tuple[str, ...] = ()


@dataclass(frozen=True)
class _Mention:
    """Consecutive words, in one part of a path, that spell an id, a login or a name."""

    depth: int
    start: int
    end: int
    text: str
    is_weak: bool  # whether it is a short number among other words

    def is_inside(self, other: "_Mention") -> bool:
        """Whether the other mention is a longer one that includes these words."""
        return self != other and other.start <= self.start and self.end <= other.end


class Directory:
    """The students of a roster and their groups, indexed by every spelling.

    Args:
        roster: The class list.
        memberships: The rows of `groups.csv`.
    """

    def __init__(self, roster: Roster, memberships: Sequence[GroupMembership] = ()):
        self.roster = roster
        self._aliases: dict[str, set[str]] = defaultdict(set)
        self._members: dict[str, set[str]] = defaultdict(set)  # of each group, in any lab
        self._policies = Policies(memberships=list(memberships), extensions=[], adjustments=[])
        for student in roster.students:
            self._aliases[student.id] = {lower_case(student.id), *student.aliases}
        for row in memberships:
            member = roster.find(row.student)
            if row.group and member is not None:
                self._aliases[row.group].add(lower_case(row.group))
                self._members[row.group] |= {row.group, member.id}

        # A key has no separators, because "O'Brien, Ann" may become "obrienann".
        self._ids: dict[str, set[str]] = defaultdict(set)
        for id, aliases in self._aliases.items():
            for alias in aliases:
                self._ids["".join(words(alias))].add(id)
        for student in roster.students:
            for spelling in spellings(student.name):
                self._ids[spelling.replace(" ", "")].add(student.id)

    def group_named(self, text: str) -> str | None:
        """Return the group with this name, whatever its case and punctuation."""
        for group in self._members:
            if words(group) == words(text):
                return group
        return None

    def share_group(self, ids: Sequence[str], lab: str) -> bool:
        """Return whether all these ids name one group of a lab, or its members."""
        groups = self._policies.groups(lab, self.roster)
        return any({group, *members}.issuperset(ids) for group, members in groups.items())

    def match(self, paths: Sequence[Labels], labs: Sequence[str] = ()) -> list[Match]:
        """Find whom each path of one download names.

        Args:
            paths: The paths. They are matched together, to tell the assignment's title from names.
            labs: The names of the course's labs, which may stand beside a student's.
        """
        if not paths:
            return []
        mentions = [self._mentions_in(path) for path in paths]
        # What all paths say in the same place is a title, if they go on to name several students.
        title = set.intersection(*mentions)
        other_mentions = set.union(*mentions) - title
        if not all(mention.is_weak for mention in title):
            other_mentions = {mention for mention in other_mentions if not mention.is_weak}
        if len({mention.text for mention in other_mentions}) > 1:
            mentions = [path_mentions - title for path_mentions in mentions]

        usual_words = {*FILE_WORDS, *words(" ".join(labs)), *_common_words(paths)}
        return [
            self._decide(path, path_mentions, usual_words)
            for path, path_mentions in zip(paths, mentions, strict=True)
        ]

    def _mentions_in(self, path: Labels) -> set[_Mention]:
        longest_mentions = set()
        for depth, label in enumerate(path):
            label_words = self._words_of(label)
            mentions = []
            for start, end in combinations(range(len(label_words) + 1), 2):
                text = "".join(label_words[start:end])
                joins_numbers = text.isdigit() and end - start > 1
                if text not in self._ids or (
                    joins_numbers and not self._spelt_exactly(text, label)
                ):
                    continue
                is_weak = text.isdigit() and len(text) <= MAX_SHORT_NUMBER and len(label_words) > 1
                mentions.append(
                    _Mention(depth=depth, start=start, end=end, text=text, is_weak=is_weak)
                )
            for mention in mentions:
                if not any(mention.is_inside(other) for other in mentions):
                    longest_mentions.add(mention)
        return longest_mentions

    def _words_of(self, label: str) -> list[str]:
        """Return a label's words, with "/" in place of a time or the number of an attempt."""
        if "".join(words(label)) not in self._ids:
            label = ATTEMPT_NUMBER.sub("/", without_times(label))
        first_piece, *other_pieces = label.split("/")
        label_words = words(first_piece)
        for piece in other_pieces:
            label_words += ["/", *words(piece)]
        return label_words[:MAX_WORDS]

    def _spelt_exactly(self, text: str, label: str) -> set[str]:
        """Return those with the key `text` whose accents and punctuation the label has too."""
        return {
            id
            for id in self._ids[text]
            for alias in self._aliases[id]
            if alias in lower_case(label) and "".join(words(alias)) == text
        }

    def _decide(self, path: Labels, mentions: set[_Mention], usual_words: set[str]) -> Match:
        mentions = {mention for mention in mentions if not mention.is_weak} or mentions
        if not mentions:
            return Match()
        depth = min(mention.depth for mention in mentions)
        label = path[depth]
        outermost = [mention for mention in mentions if mention.depth == depth]

        # A label often has both a name and a login, which tells namesakes apart.
        votes: Counter[str] = Counter()
        for mention in outermost:
            votes.update(self._spelt_exactly(mention.text, label) or self._ids[mention.text])
        most_votes = max(votes.values())
        ids = sorted(id for id, count in votes.items() if count == most_votes)
        partners: tuple[str, ...] = ()
        if len(ids) > 1 and any(members.issuperset(ids) for members in self._members.values()):
            partners = tuple(ids)
            ids = ids[:1]  # Any member's submission counts for the group.

        own_words = words(" ".join(self._aliases[ids[0]]))
        known_words = {*usual_words, *own_words}
        is_certain = len(outermost) > 1 or self._stands_alone(outermost[0], label, known_words)
        return Match(ids=tuple(ids), depth=depth, is_certain=is_certain, partners=partners)

    def _stands_alone(self, mention: _Mention, label: str, known_words: set[str]) -> bool:
        """Whether a mention cannot be a piece of a longer name, as `ann` is of `Ann Smith`."""
        if not mention.text.isalpha() and not mention.is_weak:
            return True
        label_words = self._words_of(label)
        neighbours = label_words[: mention.start][-1:] + label_words[mention.end :][:1]
        if mention.is_weak:  # Beside any unknown name, as in "zed_lab_1", it may number the lab.
            neighbours = label_words
        return all(word in known_words or not word.isalpha() for word in neighbours)


def _common_words(paths: Sequence[Labels]) -> set[str]:
    """Return the words that most of the paths have, and at least two."""
    counts: Counter[str] = Counter()
    for path in paths:
        counts.update(set(words(" ".join(path))))
    return {word for word, count in counts.items() if count > max(1, len(paths) / 2)}
