"""What a verdict of `valid` rests on: whether enough was seen, and what was not looked at."""

from collections.abc import Sequence

from labrys.checkers.history import FOREVER
from labrys.checkers.linearizability.object_history import Subject
from labrys.checkers.models.model import Model
from labrys.checkers.verdict import NOTHING_SUCCEEDED, NOTHING_TRIED


def what_is_missing(model: Model, found: Sequence[Subject]) -> str | None:
    """Say what a verdict would have to rest on but is not there; None if all is there."""
    happened = observed = False
    for subject in found:
        first_change, last_seen = FOREVER, -1
        for operation in subject.operations:
            if not (operation.is_ok or (model.asserts_failures and operation.is_fail)):
                continue
            action = model.action(operation)
            if action is None:
                continue
            happened = True
            if model.observes(action):
                last_seen = max(last_seen, operation.ret or 0)
            elif model.accumulates:
                first_change = min(first_change, operation.call)
            if last_seen > first_change or (last_seen >= 0 and not model.accumulates):
                return None
        if last_seen >= 0 and first_change == FOREVER:
            return None
        observed |= last_seen >= 0
    if observed:
        return "nothing was read after the first change"
    if happened:
        return "nothing was ever observed: no read succeeded"
    return NOTHING_SUCCEEDED if any(subject.operations for subject in found) else NOTHING_TRIED


def passed_over(found: Sequence[Subject]) -> str:
    """Name the first read of null that would be a lost value, if it were taken for an answer."""
    for subject in found:
        known, writer = FOREVER, -1
        """Since when there is a value, and by which operation."""
        reads = []
        for operation in subject.operations:
            if operation.f == "delete":
                break
            if not operation.is_ok:
                continue
            changes = operation.f != "read" and operation.f != "get"
            value = operation.invoke.value if changes else operation.value
            if value is None and changes:
                break
            if value is None:
                reads.append(operation.call)
            elif (ret := operation.ret or 0) < known:
                known, writer = ret, operation.call
        else:
            if lost := [call for call in reads if call > known]:
                return (
                    f"; op {lost[0]} read null though there was a value (op {writer}): such reads "
                    "are ignored; use --nil-read absent to treat them as lost values"
                )
    return ""
