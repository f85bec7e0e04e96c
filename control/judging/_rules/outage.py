"""A scripted test that checks how clients fail once every node is dead says nothing of restarts.

labrys restarts the nodes after such a test, and a cache has then rightly lost its data. The loss is
reported as a warning. Anything else that the final reads find is still a violation.
"""

from typing import Final

import msgspec

from labrys.checkers import kinds
from labrys.checkers.checker import run_checker
from labrys.checkers.history import History
from labrys.checkers.op import NEMESIS
from labrys.checkers.verdict import Verdict
from labrys.control.judging._rules.facts import Facts, Results

ENDED_IN_OUTAGE: Final = "ended-in-outage"
"""The `f` of the remark with which a cluster marks the end of such a test in its history."""
KEEPS_DATA: Final = "keeps-data"
"""The value of that remark if the system has stated that it is not a cache."""
_CACHE_HINT: Final = (
    "the nodes lost data when labrys restarted them after the test; if the system may do so, "
    "remove the line keeps_data_s = math.inf from its class"
)
LOST_AFTER_TEST: Final = "lost_after_test"
"""The field of the main checker's data that holds the first excused finding."""
_HINT: Final = (
    "the nodes lost data when labrys restarted them after the test; to make that a failure, end "
    "the test with cluster.heal()"
)


def excuse_loss_after_test(results: Results, facts: Facts) -> Results:
    """If the only violations are losses, judge the history only up to the end of the test."""
    if not facts.is_scripted or facts.main is None or facts.main_checker is None:
        return results
    found = results[facts.main]
    ops = [*facts.events] if found.verdict is Verdict.INVALID else ()
    ends = (n for n, op in enumerate(ops) if op.f == ENDED_IN_OUTAGE and op.process == NEMESIS)
    if (end := next(ends, None)) is None:
        return results
    if any(finding.kind not in (kinds.LOST, kinds.MISSING) for finding in found.findings):
        return results
    of_test = run_checker(facts.main_checker, History(ops[:end]), facts.evidence)
    if of_test.verdict is Verdict.INVALID:
        return results
    if ops[end].value == KEEPS_DATA:
        return results | {facts.main: msgspec.structs.replace(found, hint=_CACHE_HINT)}
    data = {**of_test.data, LOST_AFTER_TEST: found.findings[0].message.partition("\n")[0]}
    return results | {facts.main: msgspec.structs.replace(of_test, hint=_HINT, data=data)}
