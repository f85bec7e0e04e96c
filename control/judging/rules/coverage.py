"""Amends the coverage of faults.

A fault of the network cannot be seen to hit nodes that send each other nothing. And a fault that
was asked to fall at an event is untested if that event never came.
"""

from collections import Counter
from collections.abc import Mapping, Sequence

import msgspec

from labrys.checkers.fault import FaultEvent
from labrys.checkers.run.coverage import FaultCoverage
from labrys.checkers.run.messages import Messages
from labrys.checkers.text import counted
from labrys.checkers.verdict import Cause, CheckResult, Finding, Verdict
from labrys.control.judging.rules.facts import Facts, Results
from labrys.control.nemesis.events.events import asked
from labrys.control.nemesis.faults.answers import Answers
from labrys.control.nemesis.nemesis import KINDS, Faults
from labrys.control.nemesis.network.rule_fault import RuleFault
from labrys.workloads.booleans import as_boolean


def excuse_silent_nodes(results: Results, facts: Facts) -> Results:
    """Do not ask for the effect of a fault where there could be none.

    That is known only if all messages were counted, and no node has sent another one from the first
    such fault to the end of the run. Nodes that talk now and then may need a longer run.
    """
    coverage, messages = results.get(FaultCoverage.name), results.get(Messages.name)
    if coverage is None or messages is None or messages.data.get("since_fault") != 0:
        return results
    idle = [finding.data for finding in coverage.findings]
    if not idle or not all(_is_between_nodes(each["kind"]) and each["applied"] for each in idle):
        return results
    kinds = [each["kind"] for each in idle]
    others = [kind for kind, counts in coverage.data["kinds"].items() if counts["bit"]]
    summary = f"{', '.join(kinds)} had no effect, because the nodes sent no messages to each other"
    summary += f"; took effect: {', '.join(others)}" if others else ""
    return results | {FaultCoverage.name: CheckResult(Verdict.VALID, summary, data=coverage.data)}


def excuse_optional_faults(results: Results, facts: Facts) -> Results:
    """Do not ask for the effect of a kind of fault that is `optional`, if another one had any."""
    coverage, given = results.get(FaultCoverage.name), facts.spec.fault_options
    if coverage is None or coverage.cause is not Cause.FAULT_WITHOUT_EFFECT:
        return results
    idle = [finding.data["kind"] for finding in coverage.findings]
    others = [kind for kind, counts in coverage.data["kinds"].items() if counts["bit"]]
    options = [(given[kind] if isinstance(given, Mapping) else None) or {} for kind in idle]
    are_optional = all(as_boolean(each.get("optional")) and not asked(each) for each in options)
    if not (idle and others and are_optional):
        return results
    summary = f"took effect: {', '.join(others)}; optional and without effect: {', '.join(idle)}"
    return results | {FaultCoverage.name: CheckResult(Verdict.VALID, summary, data=coverage.data)}


def _is_between_nodes(kind: str) -> bool:
    return kind in KINDS and issubclass(KINDS[kind], RuleFault) and kind != Answers.kind


def require_events(results: Results, facts: Facts) -> Results:
    """Add event coverage to the fault coverage result, which is unknown if an event never came."""
    name = FaultCoverage.name
    if name not in results:
        return results
    coverage = _with_events(results[name], facts.spec.fault_options, facts.evidence.faults)
    return results | {name: coverage}


def _with_events(
    coverage: CheckResult, faults: Faults, ledger: Sequence[FaultEvent]
) -> CheckResult:
    waited = [each for each in ledger if each.at]
    waits = Counter((each.kind, each.at["event"]) for each in waited)
    came = Counter((each.kind, each.at["event"]) for each in waited if "place" in each.at)
    given = faults if isinstance(faults, Mapping) else {}
    owing = [kind for kind in given if not as_boolean((given[kind] or {}).get("optional"))]
    wanted = [(kind, event) for kind in owing for event in asked(given[kind])]
    if not waits and not wanted:
        return coverage
    counts = [
        {"kind": kind, "event": event, "waited": waits[kind, event], "came": came[kind, event]}
        for kind, event in dict.fromkeys([*wanted, *waits])
    ]
    coverage = msgspec.structs.replace(coverage, data={**coverage.data, "events": counts})
    missing = [each for each in dict.fromkeys(wanted) if not came[each]]
    if coverage.verdict is not Verdict.VALID:
        return coverage
    if not missing:
        told = ", ".join(f"{kind} by {counted(n, f'{at} event')}" for (kind, at), n in came.items())
        summary = coverage.summary + (f"; triggered: {told}" if told else "")
        return msgspec.structs.replace(coverage, summary=summary)
    never = (f"no {kind} fault was triggered by the event {event}" for kind, event in missing)
    return CheckResult(
        Verdict.UNKNOWN,
        f"inconclusive: {', '.join(never)}",
        hint="raise the fault's within_s option or the time limit, or choose other targets; "
        "`at` in faults.jsonl shows which event each fault waited for",
        findings=tuple(
            _never(kind, event, waits[kind, event], (given[kind] or {}).get("matching"))
            for kind, event in missing
        ),
        data=coverage.data,
        saw_too_little=True,
        cause=Cause.FAULT_WITHOUT_EFFECT,
    )


def _never(kind: str, event: str, waits: int, pattern: str | None) -> Finding:
    why = f"{counted(waits, 'fault')} waited for it" if waits else "the run ended too early"
    data = {"kind": kind, "event": event}
    what = f"matched {pattern!r}" if pattern else "was seen"
    return Finding(f"{kind}: no {event} event {what}; {why}", data=data, kind="no-effect")
