"""A fault of the network cannot be seen to hit nodes that send each other nothing."""

from labrys.checkers.run.coverage import FaultCoverage
from labrys.checkers.run.messages import Messages
from labrys.checkers.verdict import CheckResult, Verdict
from labrys.control.judging._rules.facts import Facts, Results
from labrys.control.nemesis.nemesis import _KINDS
from labrys.control.nemesis.network.answers import Answers
from labrys.control.nemesis.network.rule_fault import RuleFault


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
    summary = f"{', '.join(kinds)} had nothing to hit: the nodes sent each other no message"
    summary += f"; took effect: {', '.join(others)}" if others else ""
    return results | {FaultCoverage.name: CheckResult(Verdict.VALID, summary, data=coverage.data)}


def _is_between_nodes(kind: str) -> bool:
    return kind in _KINDS and issubclass(_KINDS[kind], RuleFault) and kind != Answers.kind
