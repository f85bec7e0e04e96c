"""Names the failures of a run. Hunts, suites, shrinking and bisection all use these names.

Users store the names, so they contain no values and no line numbers.
"""

import re
from collections.abc import Collection, Iterable, Iterator
from typing import Final

import msgspec

from labrys.checkers import kinds
from labrys.checkers.run.errors import FAILED_ASSERT
from labrys.checkers.support.ranking import convicts, ranked_findings
from labrys.checkers.verdict import Finding, Verdict
from labrys.control.migrations.results import GUESSED_KIND
from labrys.control.report.labels import one_line
from labrys.control.store.results import Results

ERROR: Final = Verdict.ERROR.value
"""Takes the place of the checker in the name of a run that ended with an error."""
LABEL: Final = "label"
"""In the data of a finding: its proved cause, which is the last part of its narrow name."""
ALONE, OTHER_OBJECTS, RACE = "without-faults", "with-other-objects", "in-a-race"
"""The labels of failures that need no fault."""
_LABELLED: Final = re.compile(rf":({ALONE}|{OTHER_OBJECTS}|{RACE}|after-[^:]+)$")
_ABORT_REASON: Final = re.compile(r"(the-process-had-ended-by-itself-with-signal-\w+):[^:]+$")
_VAGUE: Final = ("", kinds.MISSING, kinds.NO_ORDER)
"""Causes that a smaller test may tell more exactly."""
_FORMER_WORDS: Final = {"inconclusive: ": "vacuous: ", "run is incomplete": "run is not whole"}
"""Failure names keep the words of earlier releases, because users store these names."""
_FOLDERS: Final = re.compile(r"[^\s'\"]*/")
_WORD: Final = re.compile(r"\w+")
_BY_CHANCE: Final = re.compile(r"\d|^[a-f]{6,}$")
"""Marks a word that differs from run to run: a number, an address, a node, a key."""
_WORDS_MAX: Final = 12
_ASSERTION_WORDS_MAX: Final = 20
_OPERATORS: Final = {"==": "eq", "!=": "ne", "<=": "le", ">=": "ge", "<": "lt", ">": "gt"}
_WORD_OR_OPERATOR: Final = re.compile("|".join([r"\w+", *_OPERATORS]))
_GENERATED: Final = re.compile(r"(func)?\d+|h[0-9a-f]{16}|closure")
_RUST_PANIC: Final = re.compile(r"\bpanicked at (\S+):\d+: \.\.\. panic: ([^{]*)")
"""Its place and its message, without the thread before them and the values in braces."""


class Failure(msgspec.Struct, frozen=True):
    """One way to fail: the checker, its anomaly, and what else tells it from others."""

    checker: str
    kind: str
    """The anomaly, or the violated invariant; empty if the checker names none."""
    cause: str = ""
    """Without an anomaly the kind of the finding; of a crash or an assertion, its words."""

    def __str__(self) -> str:
        return ": ".join(filter(None, (self.checker, self.kind, self.cause)))

    @property
    def name(self) -> str:
        """The same as one word, for a command line."""
        return "-".join(":".join(filter(None, (self.checker, self.kind, self.cause))).split())

    def is_shown_by(self, other: "Failure") -> bool:
        """Whether a run that fails in the other way fails in this one."""
        is_same_kind = (self.checker, self.kind) == (other.checker, other.kind)
        causes = other.cause, without_abort_reason(other.cause), *_VAGUE
        return is_same_kind and self.cause in causes


class Named(msgspec.Struct, frozen=True):
    """A failure of a run, in the form in which it is passed between processes."""

    name: str
    kind: str
    """The kind of its finding, or the name of a checker that gives none."""
    sentence: str
    label: str = ""
    """Its cause, if experiments have proved one that tells it from other bugs with this name."""
    test: str = ""
    faults: tuple[str, ...] = ()
    """The name of its run's test, and the kinds of faults that the run applied."""

    @property
    def narrow_name(self) -> str:
        """The name with the label, if it has one."""
        return f"{self.name}:{self.label}" if self.label else self.name

    def is_among(self, names: Collection[str]) -> bool:
        """Whether one of the names is its own, or a prefix of it."""
        return is_among(self.narrow_name, names)


def named_failures(results: Results) -> list[Named]:
    """Return the failures of a run, in the order of `failures_of`."""
    counts = results.data_of("coverage").get("kinds", {})
    faults = [kind for kind in results.faults if counts.get(kind, {}).get("applied", True)]
    return [
        Named(
            failure.name,
            finding.kind or failure.checker,
            one_line(finding.headline),
            str(finding.data.get(LABEL, "")),
            results.name or "",
            tuple(faults),
        )
        for failure, finding in failures_of(results).items()
    ]


def label_of_faults(kinds: Iterable[str]) -> str:
    """Return the label of a failure that takes these kinds of faults."""
    return f"after-{'-and-'.join(kinds)}"


def broader_name(name: str) -> str:
    """Return a name without its label."""
    return _LABELLED.sub("", name)


def failures_of(results: Results) -> dict[Failure, Finding]:
    """Return all ways in which a run is invalid, each with its most important finding."""
    first: dict[Failure, Finding] = {}
    for failure, finding in findings_of(results):
        first.setdefault(failure, finding)
    return first


def findings_of(results: Results) -> Iterator[tuple[Failure, Finding]]:
    """Yield the findings that make a run invalid, by rank, each after its failure."""
    checks = {name: one for name, one in results.checkers.items() if one.verdict is Verdict.INVALID}
    found = [pair for pair in ranked_findings(checks) if convicts(checks[pair[0]], pair[1])]
    explained = {checker for checker, _ in found}
    found += [(name, Finding(checks[name].summary)) for name in checks if name not in explained]
    for checker, finding in found:
        yield failure(checker, finding), finding


def sentences_of(results: Results) -> dict[str, str]:
    """Return the headline of each failure of a run, by the name of the failure."""
    return {each.name: each.sentence for each in named_failures(results)}


def named_reason(verdict: Verdict, why: str) -> dict[str, str]:
    """Return the same for a run that is unknown or an error, and so has only a reason."""
    released = why
    for words, former in _FORMER_WORDS.items():
        released = released.replace(words, former)
    return {Failure(verdict.value, in_plain_words(released)).name: why}


def kinds_of(results: Results) -> tuple[str, ...]:
    """Return the kinds of a run's failures; the name of the checker where it gives no kind."""
    found = (finding.kind or failure.checker for failure, finding in findings_of(results))
    return tuple(dict.fromkeys(found))


def is_among(failure: str, names: Iterable[str]) -> bool:
    """Whether one of the names is the name of the failure, or a prefix of it."""
    forms = f"{failure}:", f"{without_abort_reason(failure)}:"
    return any(form.startswith(f"{name}:") for name in names for form in forms)


def without_abort_reason(name: str) -> str:
    """Return the name that covers all aborts by one signal."""
    label = name.removeprefix(broader_name(name))
    return _ABORT_REASON.sub(r"\1", broader_name(name)) + label


def without_line_number(text: str) -> str:
    """Return a place or a name without the line and column at its end."""
    return re.sub(r"(:\d+)+$", "", text)


def in_plain_words(line: str) -> str:
    """Return a line without what differs from run to run, as one word."""
    words = _WORD.findall(_FOLDERS.sub("", line).lower())
    return "-".join([word for word in words if not _BY_CHANCE.search(word)][:_WORDS_MAX])


def failure(checker: str, finding: Finding) -> Failure:
    """Return the failure of a finding."""
    data = finding.data
    anomaly = str(data.get("anomaly", ""))
    if anomaly == kinds.VIOLATION:
        return Failure(checker, str(data["promise"]))
    if anomaly == FAILED_ASSERT and "text" in data:
        return Failure(checker, anomaly, _assertion_words(data["text"]))
    if anomaly:
        return Failure(checker, anomaly, str(data.get("property", "")))
    if GUESSED_KIND in data:
        return Failure(checker, "")
    if "mismatch" in data:
        return Failure(checker, "", f"{finding.kind}:{data['mismatch']}")
    if finding.kind not in (kinds.CRASH, kinds.ASSERTION):
        return Failure(checker, "", finding.kind)
    line = data.get("last_words") or data.get("text", "")
    line, place = line.rpartition("(most recent call last):")[2], data.get("place", "")
    if panic := _RUST_PANIC.search(line):
        line, place = panic[2], place or panic[1]
    words, place = in_plain_words(line) or finding.kind, _FOLDERS.sub("", place)
    source = str(data.get("source", ""))
    if source.startswith("assert "):
        words = _assertion_words(source)
    parts = [words, without_line_number(place), _function_name(data.get("function", ""))]
    parts.append(in_plain_words(data.get("abort_reason", "").removeprefix("what():")))
    return Failure(checker, "", ":".join(filter(None, parts)))


def _assertion_words(text: str) -> str:
    """Return the source or the message of an assertion as one word."""
    found = _WORD_OR_OPERATOR.findall(text.lower())
    return "-".join(_OPERATORS.get(word, word) for word in found[:_ASSERTION_WORDS_MAX])


def _function_name(function: str) -> str:
    """Return the name of a function without its package, and without what a compiler has added."""
    names = [word for word in _WORD.findall(function) if not _GENERATED.fullmatch(word)]
    return names[-1] if names else ""
