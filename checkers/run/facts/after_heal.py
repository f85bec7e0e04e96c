"""What the clients learned after the heal: which keys and nodes could be read and written.

A node may refuse by design, as a follower does that serves nobody. Its error is known from the time
before the first fault: some node gave it without any success. A broken node looks the same, so a
node that never serves anything is accepted only if the system declares that its followers refuse,
if it is a learner, or if its error says that it is not the leader and exactly one other node
serves. A node that serves reads needs no declaration to refuse writes.
"""

import re
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Sequence
from typing import Final, NamedTuple

from labrys.checkers.fault import FaultEvent
from labrys.checkers.history import FINAL, FOREVER, MAIN, Operation
from labrys.checkers.op import Op
from labrys.checkers.promises.promise import Promise
from labrys.checkers.run.answers import WRONG_ANSWER
from labrys.checkers.run.errors import (
    ANSWERS,
    error_code,
    error_message,
    example,
    is_mistake,
    is_unreadable,
    was_answered,
)
from labrys.checkers.support.final_phases import FINAL_WRITES, REREADS
from labrys.checkers.text import counted, json_text

_FAILURES_MIN: Final = 10
"""A node that was not asked after the heal is judged only after this number of failures."""
_NOT_LEADER: Final = r"(not|non)[-_ ]?((the|a)[-_ ])?(leader|primary|master|active)"
FOLLOWER_CODE: Final = re.compile(
    rf"{_NOT_LEADER}|follower|stand.?by|secondary|passive|redirect|wrong.?(leader|node|server)"
    r"|^(is.)?(backup|replica|moved|(http.)?(307|308|421))$",
    re.IGNORECASE,
)
"""Matches the error codes that refer a client to another node. "No leader" is not one of them."""
_FOLLOWER_MESSAGE: Final = re.compile(_NOT_LEADER, re.IGNORECASE)


class Declared(NamedTuple):
    """What a system declares about its refusals; see `ProcessSystem`."""

    followers_refuse: bool = False
    harmless_errors: Collection[str] = ()
    promise: Promise | None = None
    """The promise of its marked client, whose refusals are checked like other responses."""
    errors_identify_followers: bool = True
    """Whether an error such as `not-leader` can stand in for `followers_refuse`."""
    requires_readable_responses: bool = True
    """Whether a response that the client could not read makes the run unknown."""


def refers_to_leader(completion: Op) -> bool:
    """Whether an error says that the node is a follower, rather than that it is broken."""
    code, message = error_code(completion), error_message(completion)
    return bool(FOLLOWER_CODE.search(code) or _FOLLOWER_MESSAGE.search(message))


def _target_of(op: Op) -> str | None:
    """Return the key of an operation, or the first key of a transaction."""
    match op.key, op.value:
        case None, [[_, str(key), _], *_]:
            return key
    return op.key


class _Failures:
    """The failed operations of one node or key."""

    def __init__(self) -> None:
        self.codes: Counter[str] = Counter()
        self._examples: dict[str, Op] = {}
        self.last: Operation
        self.since_ns = FOREVER

    def add(self, operation: Operation, completion: Op) -> None:
        code = error_code(completion)
        self.codes[code] += 1
        self._examples.setdefault(code, completion)
        self.last = operation
        self.since_ns = min(self.since_ns, operation.invoke.time)

    def in_words(self, noun: str) -> str:
        ((code, _),) = self.codes.most_common(1)
        text = " ".join(example(self._examples[code]).removeprefix(": ").split())
        error = f"{code} ({text})" if text else code
        return f"0 of {self.codes.total():,} {noun} succeeded, mostly with the error {error}"


class _Reads:
    """One pass of the workload's final generator. A refused read is not a read."""

    def __init__(self, is_read: Callable[[Op], bool]) -> None:
        self._is_read = is_read
        self._reads: dict[str | None, bool] = {}
        """By key: whether a read succeeded."""
        self._keyless: dict[str, bool] = {}
        """The same for the reads without a key, by what they ask for."""
        self._others: dict[str | None, bool] = {}
        """By key: whether another operation succeeded. A queue is read by emptying it."""

    def see(self, operation: Operation) -> None:
        invoke, key = operation.invoke, operation.invoke.key
        if self._is_read(invoke):
            self._reads[key] = operation.is_ok or self._reads.get(key, False)
            if key is None:
                asked = json_text([invoke.f, invoke.value])
                self._keyless[asked] = operation.is_ok or self._keyless.get(asked, False)
        else:
            self._others[key] = operation.is_ok or self._others.get(key, False)

    def has_read(self, key: str | None) -> bool:
        if key is None and self._keyless:
            return all(self._keyless.values())
        return self._reads.get(key, self._others.get(key, False))

    def refused(self) -> list[str | None]:
        return [key for key in {**self._reads, **self._others} if not self.has_read(key)]


class _Service:
    """How the nodes treated one kind of operation in the main phase."""

    def __init__(self) -> None:
        self.serving: set[str] = set()
        self.serving_at_first: set[str] = set()
        self.refusals_at_first: dict[str, set[str]] = {}
        """By node: its errors before the first fault."""

    def see(self, node: str, completion: Op, *, is_served: bool, is_at_first: bool) -> None:
        if is_served:
            self.serving.add(node)
            if is_at_first:
                self.serving_at_first.add(node)
        elif is_at_first:
            self.refusals_at_first.setdefault(node, set()).add(error_code(completion))

    def usual_refusals(self) -> set[str]:
        """Return the errors of the nodes that served nothing before the first fault."""
        return {
            code
            for node, codes in self.refusals_at_first.items()
            if node not in self.serving_at_first
            for code in codes
        }


class AfterHeal:
    """Takes the operations of a run in order of invocation."""

    def __init__(
        self,
        faults: Sequence[FaultEvent],
        is_read: Callable[[Op], bool],
        declared: Declared,
        *,
        is_scripted: bool = False,
    ) -> None:
        """A scripted test need not have asked every node before its first fault."""
        self._is_scripted = is_scripted
        self._followers_refuse = declared.followers_refuse
        self._errors_identify_followers = declared.errors_identify_followers
        self.learners: set[str] = set()
        """The nodes that have never had a vote. They need no declaration to refuse."""
        self.refers_to_leader: dict[str, bool] = {}
        """By node: whether its last error, outside the faults, said that it is a follower."""
        # A client that a fault has hit may have left a lock held.
        self._harmless = {"held", *declared.harmless_errors}
        self._is_read = is_read
        self._promise = declared.promise
        self._checked: set[str | None] = set()
        """The keys that a marked client has checked after the heal; None stands for all."""
        self.see_faults(faults)
        self.written: dict[str | None, None] = {}
        """The keys that may have been changed, in order; None is an object without a key."""
        self.last_write_ns: dict[str, int] = {}
        """By node: when the last write of the main phase that it acknowledged began."""
        self._worked: set[str] = set()
        """The functions that succeeded in the main phase."""
        self._worked_after: set[str] = set()
        """The same in the final reads."""
        self._tried: set[str] = set()
        self._outage: set[str] = set()
        """The errors of the operations in the main phase since the last answered one."""
        self._of_all, self._of_writes = _Service(), _Service()
        self._failed_in_main: Counter[str] = Counter()
        self._reads, self._rereads = _Reads(is_read), _Reads(is_read)
        self.answering: set[str] = set()
        """The nodes that served one of the final reads."""
        self._failed: dict[str, _Failures] = {}
        """By node: its failures in the final reads."""
        self._failed_keys: dict[str | None, _Failures] = {}
        """By key: the same, since any key was last read for the first time."""
        self.writable: set[str] = set()
        """The nodes that accepted one of the final writes."""
        self.rewritten: set[str | None] = set()
        """The keys of these writes."""
        self._refused_by_node: dict[str, _Failures] = {}
        self._refused_by_key: dict[str | None, _Failures] = {}
        self._has_done_cas: set[str] = set()
        self.owing_cas: dict[str, _Failures] = {}
        """The nodes that once accepted a cas and left their last one unanswered, each with its
        failures after the heal."""

    def see_faults(self, faults: Sequence[FaultEvent]) -> None:
        """Take the ledger, before any operation that ended after its first event."""
        self._first_fault_ns = min((event.time for event in faults), default=FOREVER)

    def see(self, operation: Operation, phase: str) -> None:
        """Take one more operation."""
        if phase == MAIN:
            self._see_main(operation)
        elif phase == FINAL:
            self._see_final_read(operation)
        elif phase == FINAL_WRITES:
            self._see_final_write(operation)
        elif phase == REREADS:
            self._rereads.see(operation)

    def _see_main(self, operation: Operation) -> None:
        invoke, completion = operation.invoke, operation.completion
        is_write, is_ok, node = not self._is_read(invoke), operation.is_ok, invoke.node
        is_change = is_write and (is_ok or not operation.is_fail)
        if is_change and (self._promise is None or self._promise.calls_for_check(operation)):
            self.written[invoke.key] = None
        self._tried.add(invoke.f)
        if is_ok:
            self._worked.add(invoke.f)
        if node is None or completion is None:
            return
        if is_write and is_ok:
            self.last_write_ns[node] = invoke.time
        is_served = is_ok or was_answered(operation)
        is_at_first = completion.time < self._first_fault_ns
        self._of_all.see(node, completion, is_served=is_served, is_at_first=is_at_first)
        if is_served:
            self._outage.clear()
        else:
            self._failed_in_main[node] += 1
            if invoke.f in self._worked:
                self._outage.add(error_code(completion))
            if is_at_first:
                self.refers_to_leader[node] = refers_to_leader(completion)
        if invoke.f == "cas":
            self._see_cas(node, operation)
        # A read-only replica may report a mismatch, or that a queue is empty.
        if is_write and (not is_served or (is_ok and invoke.value is not None)):
            self._of_writes.see(node, completion, is_served=is_served, is_at_first=is_at_first)

    def _see_cas(self, node: str, operation: Operation) -> None:
        if operation.is_ok:
            self._has_done_cas.add(node)
        if was_answered(operation):
            self.owing_cas.pop(node, None)
        elif node in self._has_done_cas:
            self.owing_cas.setdefault(node, _Failures())

    def _see_final_read(self, operation: Operation) -> None:
        node, completion, promise = operation.invoke.node, operation.completion, self._promise
        if promise is None:
            if operation.is_ok and not self._reads.has_read(operation.key):
                self._failed_keys.clear()
                self._worked_after.add(operation.f)
            self._reads.see(operation)
            if completion and not operation.is_ok and not self._may_refer_on(node, completion):
                self._failed_keys.setdefault(operation.key, _Failures()).add(operation, completion)
        elif promise.has_checked(operation):
            self._checked.add(operation.key)
        if node is None or completion is None:
            return
        if was_answered(operation) or (promise is not None and promise.is_answer(completion)):
            self.answering.add(node)
        else:
            self._failed.setdefault(node, _Failures()).add(operation, completion)
            self.refers_to_leader[node] = refers_to_leader(completion)

    def _may_refer_on(self, node: str | None, completion: Op) -> bool:
        """Whether a failure may only mean that another node has to be asked."""
        is_usual = error_code(completion) in self._of_all.usual_refusals()
        return node not in self.answering or is_usual or refers_to_leader(completion)

    def _see_final_write(self, operation: Operation) -> None:
        self._rereads = _Reads(self._is_read)  # the reads after the last write count
        node, key = str(operation.invoke.node), _target_of(operation.invoke)
        if operation.f == "cas" and node in self.owing_cas and operation.completion is not None:
            self.owing_cas[node].add(operation, operation.completion)
            if was_answered(operation) or error_code(operation.completion) in self._harmless:
                del self.owing_cas[node]
        elif operation.is_ok:
            self.writable.add(node)
            self.rewritten.add(key)
        elif (completion := operation.completion) is None:
            return
        elif error_code(completion) in self._harmless:  # it also settles the failures before it
            self._refused_by_node.pop(node, None)
            self._refused_by_key.pop(key, None)
        else:
            self._refused_by_node.setdefault(node, _Failures()).add(operation, completion)
            self._refused_by_key.setdefault(key, _Failures()).add(operation, completion)

    # ---- the final reads ----

    def unread(self) -> list[str | None]:
        """Return the keys that were written, and not read after the heal."""
        if self._promise is None:
            return [key for key in self.written if not self._reads.has_read(key)]
        # A method without a key acts on any object, or looks at all of them.
        unread = [key for key in self.written if key not in self._checked]
        return [] if None in self._checked else [k for k in unread if k or not self._checked]

    def stuck_keys(self, least_ns: float) -> str | None:
        """Say which written keys kept failing for this long, after all others had been read."""
        unread = {*self.unread()} if self.answering and self._promise is None else ()
        stuck = {
            key: failures
            for key, failures in self._failed_keys.items()
            if key is not None
            and key in unread
            and failures.last.f in self._worked | self._worked_after
            and failures.last.invoke.time - failures.since_ns >= least_ns
            and failures.codes.keys().isdisjoint({*ANSWERS, *self._harmless})
            and not any(map(is_unreadable, failures.codes))
        }
        if not stuck:
            return None
        first, *others = sorted(stuck)
        more = f" and {counted(len(others), 'other key')}" if others else ""
        return f"{first}{more} cannot be read: {stuck[first].in_words('reads')}"

    def refusing(self) -> list[str]:
        """Return the nodes that served nothing after the heal, but refused as healthy ones do."""
        undeclared = self.never_served()
        return [node for node in self._like_followers() if node not in undeclared]

    def never_served(self) -> list[str]:
        """Return the nodes that refused everything while others served, without a declaration."""
        if self._followers_refuse or not self.answering:
            return []
        often = (node for node, count in self._failed_in_main.items() if count >= _FAILURES_MIN)
        refusing = {*self._failed, *self._of_all.refusals_at_first.keys() & often}
        refusing -= self.learners | self._evident_followers()
        return sorted(refusing - self._of_all.serving - self.answering)

    def _evident_followers(self) -> set[str]:
        """Return the nodes that refer their clients to the only node that serves.

        If several nodes serve, followers evidently can, and one that refuses is broken.
        """
        if not self._errors_identify_followers or len(self.answering) != 1:
            return set()
        return {node for node, refers in self.refers_to_leader.items() if refers}

    def _like_followers(self) -> list[str]:
        usual = self._of_all.usual_refusals()
        saw_too_little = not usual and len(self._of_all.serving_at_first) < 2
        if self._followers_refuse and (self._is_scripted or saw_too_little):
            seen = _codes(self._failed.values())
            usual |= {code for code in seen if not ("timeout" in code.lower() or is_mistake(code))}
        evident = self._evident_followers() if saw_too_little else set()
        return sorted(
            node
            for node, failures in self._failed.items()
            if self.answering
            and node not in self.answering
            and (node in evident or not usual.isdisjoint(failures.codes))
        )

    def silent(self) -> dict[str, Operation]:
        """Return the last failure of each node that was asked in vain after the heal."""
        well = {*self.answering, *self.refusing()}
        return {node: self._failed[node].last for node in sorted(self._failed.keys() - well)}

    def has_stopped_serving(self) -> bool:
        """Whether every node fails after the heal, in operations that succeeded before.

        An operation that runs only after the heal may never have worked. Its failures count if they
        continue an outage from the main phase, with the same error or with timeouts.
        """
        if self._refused_by_node and not self.writable:
            return True
        failed = {failures.last.f for failures in self._failed.values()}
        continues_outage = bool(self._outage and failed - self._tried) and any(
            code in self._outage or "timeout" in code.lower()
            for code in _codes(self._failed.values())
        )
        return not self.answering and (continues_outage or not failed.isdisjoint(self._worked))

    def mistake(self) -> str | None:
        """Say so if the client failed by itself after the heal, or could not take the answers."""
        codes = _codes([*self._failed.values(), *self._refused_by_node.values()])
        if WRONG_ANSWER in codes:
            return "the answers have a wrong form"
        return next((f"the client raised {code}" for code in codes if is_mistake(code)), None)

    def silent_in_words(self) -> dict[str, str]:
        """Say how each node failed that serves no reads, or else no writes."""
        read_only = self.read_only_nodes().items()
        return {node: self.in_words(node) for node in self.silent()} or {
            node: f"it is read-only: {failures}" for node, failures in read_only
        }

    def in_words(self, node: str) -> str:
        """Say how a silent node, or one that never served, failed."""
        if node not in self._failed:
            return f"0 of {self._failed_in_main[node]:,} operations succeeded"
        return self._failed[node].in_words("operations")

    # ---- the final writes ----

    def read_only_nodes(self) -> dict[str, str]:
        """Say how each node failed that has to accept a final write, and accepted none.

        While another node accepts writes, that is asked only of a node that once accepted them, in
        a cluster where several nodes do, before the first fault or now.
        """
        writes = self._of_writes
        writers = max(len(writes.serving_at_first), len(self.writable))
        has_one_writer = self._followers_refuse or writers < 2
        usual = writes.usual_refusals()

        def is_excused(node: str, failures: _Failures) -> bool:
            is_replica = node not in writes.serving or not usual.isdisjoint(failures.codes)
            return bool(self.writable) and (has_one_writer or is_replica)

        return {
            node: failures.in_words("writes")
            for node, failures in sorted(self._refused_by_node.items())
            if node not in self.writable and not is_excused(node, failures)
        }

    def nodes_without_cas(self) -> dict[str, str]:
        """Say how each node failed that accepted a final write, but answered no cas."""
        return {
            node: failures.in_words("tries")
            for node, failures in sorted(self.owing_cas.items())
            if node in self.writable and failures.codes
        }

    def read_only_keys(self) -> dict[str | None, str]:
        """Say how the final writes failed on each key that accepted none."""
        return {
            key: failures.in_words("writes")
            for key, failures in self._refused_by_key.items()
            if key not in self.rewritten
        }

    def not_reread(self) -> list[str | None]:
        """Return the keys whose reads all failed after the final writes."""
        return self._rereads.refused()


def _codes(failures: Iterable[_Failures]) -> list[str]:
    return [code for each in failures for code in each.codes]
