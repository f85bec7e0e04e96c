"""Names the setting for a violation that may be intended: an unusual operation or a stale read."""

from collections.abc import Callable
from itertools import takewhile
from typing import Final

import msgspec

from labrys.checkers import kinds
from labrys.checkers.kinds import STALE
from labrys.checkers.logs.checker import LogPatterns
from labrys.checkers.op import Op, OpType
from labrys.checkers.verdict import CheckResult, Finding, Verdict
from labrys.control.judging.rules.facts import Facts, Results
from labrys.control.systems.registry import find_system
from labrys.control.systems.user_code.file_names import is_file
from labrys.control.systems.user_code.run_code import stand_ins
from labrys.workloads.builtin.read_write import READ_WRITE
from labrys.workloads.builtin.register import REGISTER, Values
from labrys.workloads.exposure.unusual import TEXTS
from labrys.workloads.registry import WORKLOADS

_AROUND_EVENTS: Final = 20_000


def hint_at_unusual_operations(results: Results, facts: Facts) -> Results:
    """Add a hint for stale reads, or else if all findings are on keys with unusual operations."""
    spec = facts.spec
    if facts.main is not None and (advice := _stale_advice(results[facts.main], facts)):
        return results | {facts.main: _with_advice(results[facts.main], advice)}
    if facts.is_scripted or spec.workload not in (REGISTER.name, READ_WRITE.name):
        return results
    invalid = {name: each for name, each in results.items() if each.verdict is Verdict.INVALID}
    if not invalid or spec.workload_options.get("values") == Values.SMALL:
        return results
    swaps = {one.call for one in facts.named if one.f == "cas" and spec.workload == READ_WRITE.name}
    hinted = {}
    if _has_crashed_in_trial(results, facts):
        advice = (
            "labrys first tries long and non-ASCII strings; to test without them, add "
            "--option texts=false"
        )
        hinted[LogPatterns.name] = _with_advice(results[LogPatterns.name], advice)
    for name, result in invalid.items():
        keys = {finding.key for finding in result.findings}
        if keys and all(swaps.intersection(finding.ops) for finding in result.findings):
            advice = "if the system's cas need not be atomic, add --option cas=false"
            hinted[name] = _with_advice(result, advice)
        if not keys or not _each_has(result, facts, lambda op: _writes_text(op) or _is_unusual(op)):
            continue
        if _each_has(result, facts, _writes_text):
            advice = "if the system need not store every string unchanged, add --option texts=false"
        else:
            advice = (
                "these keys got a 0, a delete or a cas on a missing key; if the system need not "
                "support that, add --option unusual=false"
            )
        hinted[name] = _with_advice(result, advice)
    return results | hinted


def _has_crashed_in_trial(results: Results, facts: Facts) -> bool:
    """Whether a node has crashed before the first answer in a test with strings."""
    options, logs = facts.spec.workload_options, results.get(LogPatterns.name)
    has_texts = options.get("texts", True) and options.get("unusual", True)
    has_crashed = logs is not None and any(each.kind == kinds.CRASH for each in logs.findings)
    return bool(has_texts and has_crashed and not facts.overview.served_before_heal_ns)


def _each_has(result: CheckResult, facts: Facts, is_wanted: Callable[[Op], bool]) -> bool:
    """Whether the key of each finding has such an invocation, not too far from the finding."""

    def has(finding: Finding) -> bool:
        start = min(finding.ops, default=0) - _AROUND_EVENTS
        end = max(finding.ops, default=0) + _AROUND_EVENTS
        near = takewhile(lambda op: op.index <= end, facts.events.since(start))
        return any(
            op.key == finding.key and op.type is OpType.INVOKE and is_wanted(op) for op in near
        )

    return all(map(has, {each.key: each for each in result.findings}.values()))


def _stale_advice(result: CheckResult, facts: Facts) -> str | None:
    """Name `allows_stale_reads` if a user's system gave a built-in workload a stale read."""
    spec = facts.spec
    is_users = is_file(spec.system) or spec.system in stand_ins
    is_stale = result.verdict is Verdict.INVALID and STALE in (f.kind for f in result.findings)
    if not (is_users and is_stale and spec.workload in WORKLOADS):
        return None
    if find_system(spec.system).allows_stale_reads:
        return (
            "the system sets allows_stale_reads, but this test requires fresh reads; only "
            "read-write, set and counter tolerate stale ones, at level=eventual"
        )
    if facts.evidence.faults:
        return None
    return "if reads may be stale by design, set allows_stale_reads = True in the system class"


def _with_advice(result: CheckResult, advice: str) -> CheckResult:
    return msgspec.structs.replace(result, hint="; ".join(filter(None, (result.hint, advice))))


def _writes_text(op: Op) -> bool:
    return op.f == "write" and op.value in TEXTS.values()


def _is_unusual(op: Op) -> bool:
    """Ordinary operations never delete, and their values begin at 1."""
    return op.f == "delete" or 0 in (op.value if isinstance(op.value, list) else [op.value])
