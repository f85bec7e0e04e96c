"""Judges the writes that filled the store before the main phase.

Each of them has a key of its own and is never overwritten, so it needs no history: its number says
what a read must return. The run keeps only the counts and the wrong responses.
"""

from collections.abc import Mapping
from typing import Final

import msgspec

from labrys.checkers import kinds
from labrys.checkers.checker import Evidence
from labrys.checkers.history import History
from labrys.checkers.support.reads import reads_run
from labrys.checkers.verdict import Cause, CheckResult, Finding, Verdict

NAME: Final = "preload"
KEYS_FROM: Final = 500_000_000
"""Keys have the usual form, because some clients parse them. No workload gets this far."""
SAMPLE: Final = 17
"""The write whose request a bug report shows. This number is unlikely to be in it by chance."""
_SHOWN_MAX: Final = 5


class Mismatch(msgspec.Struct, frozen=True):
    """A read that did not return the preloaded value."""

    key: str
    node: str
    written: int
    found: str | None
    """The beginning of the value as JSON; None if the key did not exist."""


class Preloaded(msgspec.Struct, frozen=True):
    """What became of the preloaded writes. Times are on the clock of the history."""

    written: int = 0
    began_ns: int = 0
    ended_ns: int = 0
    write_error: str | None = None
    """The last error, if the store stopped accepting writes."""
    unacknowledged: tuple[int, ...] = ()
    """The numbers of the writes that were given up."""
    read: int = 0
    read_ns: int | None = None
    """When the reads ended; None if the run did not get that far."""
    read_error: str | None = None
    """The last error, if some keys could not be read."""
    mismatches: tuple[Mismatch, ...] = ()


def key_of(number: int) -> str:
    """Return the key that a write sets to its number."""
    return f"k{KEYS_FROM + number}"


def example_of(finding: Finding, facts: Preloaded) -> Mismatch | None:
    """Return the last read that a finding of this checker lists."""
    alike = [one for one in facts.mismatches if (one.found is None) == (finding.kind == kinds.LOST)]
    return alike[:_SHOWN_MAX][-1] if alike else None


def preloaded_in(checkers: Mapping[str, CheckResult]) -> Preloaded:
    """Return the facts that the results of a run have kept."""
    return msgspec.convert(checkers[NAME].data if NAME in checkers else {}, Preloaded)


@reads_run
class PreloadChecker:
    """Checks that the store still has the writes of `--preload`."""

    name = NAME

    def __init__(self, preloaded: Preloaded) -> None:
        self._preloaded = preloaded

    def check(self, history: History, evidence: Evidence) -> CheckResult:
        """Judge the facts, which become the data of the result."""
        data = msgspec.to_builtins(self._preloaded)
        return msgspec.structs.replace(_result(self._preloaded), data=data)


def _result(facts: Preloaded) -> CheckResult:
    loaded = f"{facts.written:,} written in {(facts.ended_ns - facts.began_ns) / 1e9:.1f} s"
    if facts.mismatches:
        lost = [one for one in facts.mismatches if one.found is None]
        changed = [one for one in facts.mismatches if one.found is not None]
        return CheckResult(
            Verdict.INVALID,
            f"{loaded}; {facts.read:,} read back, {len(facts.mismatches)} of them lost or changed",
            findings=tuple(_finding(facts, alike) for alike in (lost, changed) if alike),
        )
    if facts.write_error is not None:
        return CheckResult(
            Verdict.UNKNOWN,
            f"{loaded}, and then the store accepted no more: {facts.write_error}",
            hint="if the store is meant to hold fewer keys, lower --preload",
            cause=Cause.NOT_SERVING,
        )
    if facts.read_error is not None:
        return CheckResult(
            Verdict.UNKNOWN,
            f"{loaded}, but some could not be read back: {facts.read_error}",
            hint="if the store needs longer to serve its old data, raise healthy_within_s",
            cause=Cause.NOT_SERVING,
        )
    if facts.read_ns is None:
        summary = f"{loaded}, but the run ended before they were read back"
        return CheckResult(Verdict.UNKNOWN, summary, cause=Cause.FOLLOWS_OTHERS)
    which = "all" if facts.read == facts.written else f"an even sample of {facts.read:,}"
    return CheckResult(Verdict.VALID, f"{loaded}; {which} read back after the recovery")


def _finding(facts: Preloaded, alike: list[Mismatch]) -> Finding:
    is_lost = alike[0].found is None
    title, what = ("Lost", "no value") if is_lost else ("Changed", "another value")
    nodes = ", ".join(sorted({one.node for one in alike}))
    headline = (
        f"{title} write: after the recovery, {nodes} returned {what} for {len(alike)} of the "
        f"{facts.read:,} preloaded keys that were read."
    )
    lines = [
        f"write {one.written:,} of {facts.written:,} set {one.key} to {one.written}, but "
        f"{one.node} returned {one.found or 'null'}"
        for one in alike[:_SHOWN_MAX]
    ]
    return Finding("\n".join([headline, *lines]), kind=kinds.LOST if is_lost else kinds.UNWRITTEN)
