"""Does not convict a system for what the expiry of old data can explain.

Models have no clock, so they expect every object to live for ever. When a run has violations, its
checkers judge it again without the operations on objects that `Lifetimes` finds too old. What they
still find is a violation. The rest is excused if the system has stated how long it keeps data, and
is otherwise a question to the user.
"""

import re
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from functools import partial
from typing import Any, Final

import msgspec

from labrys.checkers import kinds
from labrys.checkers.checker import Checker
from labrys.checkers.history import FINAL, FOREVER, MAIN, History, Operation
from labrys.checkers.long.events import Events
from labrys.checkers.long.search import of_keys
from labrys.checkers.op import Op, OpType
from labrys.checkers.promises.kept import EVENTUALLY_WITHIN_S
from labrys.checkers.promises.promise import Kind, Promise
from labrys.checkers.run import evidence as _evidence
from labrys.checkers.run import liveness as _liveness
from labrys.checkers.run.assertions import Assertions
from labrys.checkers.run.availability import Availability
from labrys.checkers.run.errors import UnhandledErrors, error_code, is_mistake, was_answered
from labrys.checkers.run.stats import Stats
from labrys.checkers.text import json_text
from labrys.checkers.verdict import Cause, CheckResult, Finding, Verdict
from labrys.checkers.wording import ended, key_name
from labrys.control.judging.rules.facts import Facts, Part, Results
from labrys.control.judging.rules.lifetimes import Lifetimes, first_late_calls
from labrys.control.judging.rules.remarks import duration_text

NAME: Final = "expiry"
_OF_OUTCOMES: Final = (Stats.name, Availability.name, UnhandledErrors.name)
_CREDENTIALS: Final = re.compile(
    r"\b(401|403|419)\b|unauth|forbidden|certificate|credential|(token|session).{0,20}(expir|invalid)"
    r"|(expired|invalid).{0,20}(token|session)",
    re.IGNORECASE,
)
_GONE: Final = re.compile(r"\b(404|410)\b|not.?found|expired|assert|not-yet", re.IGNORECASE)
_SERVER_ERROR: Final = re.compile(r"http-5|\b5\d\d (Server|Internal)")
HINT: Final = (
    "add keeps_data_s = math.inf to the system's class if data must never expire, which makes this "
    "a failure; otherwise set keeps_data_s to its lifetime in seconds"
)
_LAPSED_HINT: Final = (
    "set keeps_data_s = math.inf in the system's class if nothing may expire, which makes this a "
    "failure; otherwise let the client log in again"
)
_EXCUSED: Final = "nothing is wrong but what the expiry of data can explain"

_Late = Mapping[str | None, int]
"""By object: the first call that may have met it after it had expired."""


def excuse_expiry(results: Results, facts: Facts) -> Results:
    """Judge again, without the operations that may have met expired data or credentials."""
    if (lifetimes := facts.lifetimes) is None:
        return results
    failed = [
        name
        for name, one in results.items()
        if one.verdict is Verdict.INVALID
        or (one.verdict is Verdict.UNKNOWN and (lifetimes.is_stated or not one.is_vacuous))
    ]
    if not failed:
        return results
    events = facts.events
    lapse = _first_lockout(events.operations(), lifetimes)
    successors = {
        creation.key
        for creation, first in _reused_ids(events.operations(), facts.promise)
        if lifetimes.is_too_old(first.invoke.time, ended(creation).time)
    }

    def is_late(born_ns: int, one: Operation) -> bool:
        return (
            one.key in successors
            or lifetimes.is_too_old(born_ns, ended(one).time)
            or (lapse is not None and one.call >= lapse.call)
            or (not lifetimes.is_stated and _is_locked_out(one, lifetimes))
        )

    late: dict[str | None, int] = {}
    invented: set[int] = set()
    for portion in events.in_portions():
        invented.update(() if facts.promise else _reads_of_unwritten_values(portion))
        cuts = first_late_calls(portion, is_late)
        stuck = _keys_of_stuck_jobs(portion, facts.promise, cuts)
        late |= {key: cut for key, cut in cuts.items() if key not in stuck}
    if not late:
        return results
    # Operations without a key may concern any object, unless marked methods promise otherwise.
    is_all_old = None in late and facts.promise is None
    while_young = partial(_without, lambda op: _is_late(op, late) and op.index not in invented)
    of_young = partial(_without, lambda invoke: is_all_old or invoke.key in late)
    amended = dict(results)
    for checker in (each for each in facts.checkers if each.name in failed):
        found = results[checker.name]
        if checker.name in facts.of_history or checker.name == Assertions.name:
            amended[checker.name] = _of_data(
                checker, while_young, of_young, facts, is_lapsed=bool(lapse)
            )
        elif checker.name in _OF_OUTCOMES:
            again = (facts.judge_part(checker, each) for each in (while_young, of_young))
            if lapse or any(each.verdict is Verdict.VALID for each in again):
                amended[checker.name] = _excused(found)
    amended |= _of_final_phase(results, facts, late, while_young, is_lapsed=lapse is not None)
    excused = [results[name] for name in failed if amended[name].verdict is Verdict.VALID]
    if excused and lapse is not None:
        amended[NAME] = _question_of_credentials(lapse, lifetimes)
    elif excused and not lifetimes.is_stated:
        amended[NAME] = _question_of_data(excused, late, lifetimes, events)
    return amended


def _reused_ids(
    operations: Iterable[Operation], promise: Promise | None
) -> Iterator[tuple[Operation, Operation]]:
    """Yield each creation that got the id of an earlier object, with the creation of that object.

    If the earlier object has expired, calls that are meant for it reach the new object.
    """
    methods = promise.methods if promise is not None else {}
    first_with: dict[str, Operation] = {}
    for one in operations if any(each.returns_id for each in methods.values()) else ():
        has_id = one.is_ok and one.f in methods and methods[one.f].returns_id
        if has_id and (first := first_with.setdefault(json_text(one.value), one)) is not one:
            yield one, first


def _reads_of_unwritten_values(history: History) -> Iterator[int]:
    """Yield the reads of registers and lists that no expiry explains: it only removes values.

    A missing value may look like an empty one.
    """
    for operations in history.operations_by_key().values():
        if all(_is_of_register(one.invoke) for one in operations):
            updates = (one.invoke for one in operations if one.f in ("write", "cas"))
            written = {json_text(op.value[-1] if op.f == "cas" else op.value) for op in updates}
            for one in operations:
                is_read = one.f == "read" and one.is_ok and bool(one.value)
                if is_read and json_text(one.value) not in written:
                    yield one.call
        elif all(one.f in ("read", "append", "add") for one in operations):
            added = {json_text(one.invoke.value) for one in operations if one.f != "read"}
            for one in operations:
                is_list = one.f == "read" and one.is_ok and isinstance(one.value, list)
                if is_list and not added.issuperset(map(json_text, one.value)):
                    yield one.call


def _is_of_register(invoke: Op) -> bool:
    """A user's workload may have a `cas` of another form than `[expected, new]`."""
    is_pair = isinstance(invoke.value, list | tuple) and len(invoke.value) == 2
    return invoke.f in ("read", "write", "delete") or (invoke.f == "cas" and is_pair)


def _keys_of_stuck_jobs(history: History, promise: Promise | None, late: _Late) -> set[str | None]:
    """Return the objects whose condition never held, and was overdue in their youth.

    Such an object has grown old only because labrys waited for it.
    """
    conditions = {method.name for method in promise.of_kind(Kind.EVENTUALLY)} if promise else ()
    found: set[str | None] = set()
    for key, operations in history.operations_by_key().items() if conditions else ():
        for name in conditions:
            tries = [one for one in operations if one.f == name]
            waits = (one.invoke for one in tries if history.phase_of(one.call) != MAIN)
            young_ns = [op.time for op in waits if not _is_late(op, late)] or [0]
            is_overdue = young_ns[-1] - young_ns[0] >= EVENTUALLY_WITHIN_S * 1e9
            if is_overdue and not any(one.is_ok for one in tries):
                found.add(key)
    return found


def _is_late(invoke: Op, late: _Late) -> bool:
    return invoke.index >= late.get(invoke.key, FOREVER)


def _without(is_dropped: Callable[[Op], bool], ops: Iterable[Op]) -> Iterator[Op]:
    """Yield the events without the operations that have such an invocation."""
    dropped: set[int | str] = set()
    for op in ops:
        if op.process in dropped:
            dropped.remove(op.process)
        elif op.is_client and op.type is OpType.INVOKE and is_dropped(op):
            dropped.add(op.process)
        else:
            yield op


def _excused(found: CheckResult) -> CheckResult:
    return CheckResult(Verdict.VALID, _EXCUSED, data=found.data)


def _of_data(
    checker: Checker, while_young: Part, of_young: Part, facts: Facts, *, is_lapsed: bool
) -> CheckResult:
    """Judge all objects while they were young, and then those that never grew old."""
    early = facts.judge_part(checker, while_young)
    is_final = getattr(checker, "is_final", lambda finding: False)
    if early.verdict is Verdict.INVALID and (certain := tuple(filter(is_final, early.findings))):
        return msgspec.structs.replace(early, findings=certain)
    young = (op for op in while_young(facts.events) if op.is_client)
    if early.is_vacuous and not any(op.type is OpType.OK for op in young):
        return early
    rest = facts.judge_part(checker, of_young)
    if rest.verdict is Verdict.INVALID or not (
        rest.verdict is Verdict.VALID or rest.is_vacuous or is_lapsed
    ):
        return rest
    return early if early.verdict is Verdict.VALID else CheckResult(Verdict.VALID, _EXCUSED)


def _of_final_phase(
    results: Results,
    facts: Facts,
    old: Collection[str | None],
    while_young: Part,
    *,
    is_lapsed: bool,
) -> Results:
    """Accept final reads and writes that failed because their objects were gone."""
    refused = [one for one in facts.events.of_phase(FINAL) if not one.is_ok]
    gone = {one.key for one in refused if one.key in old and _looks_gone(one)}
    is_all_gone = bool(refused) and all(one.key in gone for one in refused)
    amended: Results = {}
    if (is_lapsed or is_all_gone) and "not_recovered" in results[_liveness.NAME].data:
        liveness = next(one for one in facts.checkers if isinstance(one, _liveness.Liveness))
        earlier = facts.judge_part(liveness.of_stalls(), while_young)
        has_stalled = earlier.verdict is Verdict.INVALID
        amended[_liveness.NAME] = earlier if has_stalled else CheckResult(Verdict.VALID, _EXCUSED)
    items: dict[str, Any] = dict(results[_evidence.NAME].data)
    for name, item in items.items():
        keys = [*item.get("unread", ()), *item.get("read_only_keys", ())]
        is_of_gone = keys and gone.issuperset(keys) and not item.get("read_only_nodes")
        is_excused = is_lapsed or is_of_gone or (is_all_gone and name not in ("whole", "checkers"))
        if item["holds"] is False and is_excused:
            items[name] = {**item, "holds": True, "says": "expired objects were not read back"}
    if items != results[_evidence.NAME].data:
        amended[_evidence.NAME] = CheckResult(Verdict.VALID, _EXCUSED, data=items)
    return amended


def _says(pattern: re.Pattern[str], operation: Operation) -> bool:
    """Whether an error matches. A failure of the server itself never does."""
    error = json_text(ended(operation).error) if ended(operation).error else ""
    return pattern.search(error) is not None and _SERVER_ERROR.search(error) is None


def _looks_gone(operation: Operation) -> bool:
    """Whether an operation failed as it may on a missing object, even in a careless client."""
    is_said = _says(_GONE, operation) or _says(_CREDENTIALS, operation)
    return is_said or was_answered(operation) or is_mistake(error_code(ended(operation)))


def _is_locked_out(operation: Operation, lifetimes: Lifetimes) -> bool:
    return lifetimes.is_much_later(operation.invoke.time) and _says(_CREDENTIALS, operation)


def _first_lockout(operations: Iterable[Operation], lifetimes: Lifetimes) -> Operation | None:
    """Return the operation from which on the clients' own credentials were refused, if any.

    An expired object, such as a token, may be refused in the same words. So a young one has to be
    among them.
    """
    born_ns: dict[str | None, int] = {}
    first, refused, others, has_other_key, has_young = None, 0, 0, False, False
    for one in operations:
        began_ns = born_ns.setdefault(one.key, one.invoke.time)
        if one.is_ok:
            first, refused, others, has_other_key, has_young = None, 0, 0, False, False
        elif _is_locked_out(one, lifetimes):
            first, refused = one if first is None else first, refused + 1
            has_other_key |= one.key != first.key
            has_young |= not lifetimes.is_too_old(began_ns, ended(one).time)
        else:
            others += 1
    return first if refused > others and has_other_key and has_young else None


def _question_of_credentials(lapse: Operation, lifetimes: Lifetimes) -> CheckResult:
    after = duration_text(lifetimes.on_clocks_ns(lapse.invoke.time) / 1e9)
    says = f"the clients' credentials were refused after {after}: {error_code(ended(lapse))}"
    return CheckResult(Verdict.UNKNOWN, says, _LAPSED_HINT, cause=Cause.UNSTATED)


def _question_of_data(
    excused: Sequence[CheckResult], late: _Late, lifetimes: Lifetimes, events: Events
) -> CheckResult:
    """Say what disappeared after how long, and how to state whether it may."""
    findings = [each for one in excused if one.verdict is Verdict.INVALID for each in one.findings]
    operation = _showing(findings, _suspects(events, late, findings))
    first = next(op for op in of_keys(events.batches, [operation.key]) if op.is_client)
    age_s = lifetimes.between_ns(first.time, ended(operation).time) / 1e9
    what = "data" if operation.key is None else key_name(operation.key)
    says = (
        f"{what} was gone or changed after at most {duration_text(age_s)} ({operation.f}, op "
        f"{ended(operation).index}); labrys cannot tell whether that is a bug or an expiry"
    )
    data = {"key": operation.key, "age_s": round(age_s)}
    return CheckResult(Verdict.UNKNOWN, says, HINT, data=data, cause=Cause.UNSTATED)


def _suspects(events: Events, late: _Late, findings: Sequence[Finding]) -> list[Operation]:
    """Return the late operations that these findings may point to, the first one that did not
    succeed, and the last one."""
    keys = {each.key for each in findings} - {None}
    named = {index for each in findings for index in (*each.ops, each.moment)}
    found: list[Operation] = []
    last, has_failure = [], False
    for one in events.operations():
        if _is_late(one.invoke, late):
            is_first_failure = not (has_failure or one.is_ok)
            has_failure |= is_first_failure
            is_named = one.key in keys or one.call in named or ended(one).index in named
            found += [one] if is_named or is_first_failure else []
            last = [] if is_named or is_first_failure else [one]
    return found + last


def _showing(findings: Sequence[Finding], suspects: Sequence[Operation]) -> Operation:
    """Return an operation by which an object had changed."""
    for finding in findings:
        of_key = [one for one in suspects if finding.key in (None, one.key)]
        named = {*finding.ops, finding.moment}
        shown = [one for one in of_key if one.call in named or ended(one).index in named]
        # A finding about a loss may name only the write, and not the read that missed it.
        if candidates := of_key if finding.kind in (kinds.LOST, kinds.MISSING) else shown:
            return candidates[-1]
    return next((one for one in suspects if not one.is_ok), suspects[-1])
