"""Names the option that turns an unusual operation off, if no other operation found a violation."""

import msgspec

from labrys.checkers.op import Op
from labrys.checkers.verdict import Verdict
from labrys.control.judging._rules.facts import Facts, Results
from labrys.workloads._exposure.unusual import TEXTS
from labrys.workloads.read_write import READ_WRITE
from labrys.workloads.register import REGISTER, Values


def hint_at_unusual_operations(results: Results, facts: Facts) -> Results:
    """Add the hint to each invalid result whose findings are all on keys with such operations."""
    spec = facts.spec
    if facts.is_scripted or spec.workload not in (REGISTER.name, READ_WRITE.name):
        return results
    invalid = {name: each for name, each in results.items() if each.verdict is Verdict.INVALID}
    if not invalid or spec.workload_options.get("values") == Values.SMALL:
        return results
    invokes = [operation.invoke for operation in facts.history.operations]
    with_text = {op.key for op in invokes if _writes_text(op)}
    with_unusual = with_text | {op.key for op in invokes if _is_unusual(op)}
    hinted = {}
    for name, result in invalid.items():
        keys = {finding.key for finding in result.findings}
        if not keys or not keys <= with_unusual:
            continue
        if keys <= with_text:
            advice = "if the system need not store every string unchanged, add --option texts=false"
        else:
            advice = (
                "these keys got a 0, a delete or a cas on a missing key; if the system need not "
                "support that, add --option unusual=false"
            )
        hint = "; ".join(filter(None, (result.hint, advice)))
        hinted[name] = msgspec.structs.replace(result, hint=hint)
    return results | hinted


def _writes_text(op: Op) -> bool:
    return op.f == "write" and op.value in TEXTS.values()


def _is_unusual(op: Op) -> bool:
    """Ordinary operations never delete, and their values begin at 1."""
    return op.f == "delete" or 0 in (op.value if isinstance(op.value, list) else [op.value])
