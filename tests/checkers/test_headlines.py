"""The first line of every finding says in a sentence what is wrong, and it is true."""

import random
import re

import pytest
from tests.checkers.generate import as_history, messy, mutated, simulated
from tests.checkers.oracle import is_linearizable_wgl
from tests.checkers.recorded import edn, judge_text

from labrys.checkers import check
from labrys.checkers.budget import Budget
from labrys.checkers.checker import Evidence, Limits
from labrys.checkers.history import History
from labrys.checkers.linearizability.decide import decide
from labrys.checkers.linearizability.headline import headline
from labrys.checkers.linearizability.object_history import subjects
from labrys.checkers.linearizability.search import Stuck
from labrys.checkers.logs.checker import LogPatterns
from labrys.checkers.models import CasRegister
from labrys.checkers.op import Op, OpType
from labrys.checkers.run.agreement import Agreement
from labrys.checkers.run.raft_log import RaftLog
from labrys.checkers.verdict import Finding, Verdict


def played(*rows, key=None, nodes=True):
    """A history of (f, value, result, begin, end): each by a process and on a node of its own.

    Seconds; `end` None never returns, and a result "fail" is a failure.
    """
    events = []
    for process, (f, value, result, begin, end) in enumerate(rows, 1):
        who = {"process": process, "f": f, "key": key, "node": f"n{process}" if nodes else None}
        events.append(Op(OpType.INVOKE, time=round(begin * 1e9), value=value, **who))
        if end is not None:
            kind = OpType.FAIL if result == "fail" else OpType.OK
            error = ["timeout", "after 5 s"] if kind is OpType.FAIL else None
            events.append(Op(kind, time=round(end * 1e9), value=result, error=error, **who))
    return History(sorted(events, key=lambda op: op.time))


def write(value, begin, end):
    return "write", value, value, begin, end


def read(value, begin, end):
    return "read", None, value, begin, end


def first(history: History, model: str, **how) -> Finding:
    result = check(history, model, **how)
    assert result.verdict is Verdict.INVALID, result
    return result.findings[0]


REGISTER = {
    "stale read": (
        [write(2, 1, 2), write(3, 6, 6.45), read(3, 6.5, 6.6), read(2, 7, 7.54)],
        "Stale read: n4 answered 2 for k2 at 7.540 s. 2 had been replaced by 3 at 6.450 s "
        "(acknowledged by n2), before the read began.",
        7.54,
    ),
    "newer value was only read": (
        [write(2, 1, 2), write(3, 6, None), read(3, 6.5, 6.6), read(2, 7, 7.54)],
        "Stale read: n4 answered 2 for k2 at 7.540 s. The newer 3 had been read before "
        "(n3 answered 3 at 6.600 s).",
        7.54,
    ),
    "lost write": (
        [write(2, 1, 2), write(3, 6, 6.45), read(2, 7, 7.54)],
        "Lost write: 3 for k2, acknowledged by n2 at 6.450 s, is missing from all later reads: "
        "n3 answered 2 at 7.540 s.",
        6.45,
    ),
    "value that was never written": (
        [write(2, 1, 2), read(9, 7, 7.54)],
        "Value that was never written: n2 answered 9 for k2 at 7.540 s.",
        7.54,
    ),
    "failed write": (
        [("write", 9, "fail", 1, 2), read(9, 7, 7.54)],
        "Failed write took effect: n2 answered 9 for k2 at 7.540 s, but its write was reported as "
        "failed by n1 at 2.000 s (timeout: after 5 s).",
        2,
    ),
    "too early": (
        [read(9, 7, 7.54), write(9, 8, 9)],
        "Read too early: n1 answered 9 for k2 at 7.540 s, before a client of n2 began to write it "
        "at 8.000 s.",
        7.54,
    ),
    "impossible cas": (
        [write(4, 1, 2), write(5, 3, 4), ("cas", [4, 7], [4, 7], 5, 6), read(7, 7, 8)],
        "Impossible cas: n3 replaced 4 by 7 for k2 at 6.000 s. 4 had been replaced by 5 at 4.000 s "
        "(acknowledged by n2), before the cas began.",
        6,
    ),
    "replaced twice": (
        [write(4, 1, 2), ("cas", [4, 5], [4, 5], 3, 5), ("cas", [4, 7], [4, 7], 4, 6)],
        "Impossible cas: n3 replaced 4 by 7 for k2 at 6.000 s. 4 was stored only once, and had "
        "already been "
        "replaced by 5, acknowledged by n2 at 5.000 s.",
        6,
    ),
}


@pytest.mark.parametrize("name", REGISTER)
def test_register(name: str) -> None:
    rows, sentence, moment_s = REGISTER[name]
    history = played(*rows, key="k2")
    finding = first(history, "cas-register")
    assert finding.message.splitlines()[0] == sentence
    assert finding.data["short"] == sentence
    assert {op.index: op.time for op in history.ops}[finding.moment] == moment_s * 1e9


_NEWER_WAS_READ = [write(2, 1, 2), write(3, 3, 4), read(3, 5, 6), read(2, 7, 8)]


@pytest.mark.parametrize(
    ("later", "kind", "may_be_lost"),
    [
        ([read(3, 9, 10)], "stale", False),
        ([write(4, 9, 10), read(2, 11, 12), read(4, 13, 14)], "stale", False),
        ([read(2, 9, 10)], "lost", False),
        ([write(4, 9, None), read(2, 11, 12)], "lost", False),
        ([write(4, 9, 10), read(4, 11, 12)], "stale", True),
        ([], "stale", True),
    ],
)
def test_later_reads_tell_a_loss_from_a_stale_read(later, kind, may_be_lost) -> None:
    finding = first(played(*_NEWER_WAS_READ, *later), "register")
    assert (finding.kind, finding.data.get("may_be_lost", False)) == (kind, may_be_lost)


def test_of_two_concurrent_writes_the_one_that_does_not_stay_is_not_called_lost() -> None:
    rows = [write(3, 1, 4), write(4, 2, 3), read(4, 5, 6), read(3, 7, 8), read(3, 9, 10)]
    finding = first(played(*rows), "register")
    assert (finding.kind, finding.data["may_be_lost"]) == ("stale", True)


def test_processes_are_named_where_no_node_is_known() -> None:
    history = played(write(2, 1, 2), write(3, 3, 4), read(3, 5, 6), read(2, 7, 8), nodes=False)
    assert first(history, "register").message.splitlines()[0] == (
        "Stale read: process 4 read 2 at 8.000 s. 2 had been replaced by 3 at 4.000 s "
        "(acknowledged to process 2), before the read began."
    )


COUNTED = {
    "lost": (
        "set-full",
        [("add", 362, None, 12, 12.47), ("add", 5, None, 13, 14), read([5], 20, 21)],
        "Lost: 362, acknowledged by n1 at 12.470 s, is missing from all later reads.",
        12.47,
    ),
    "lost after it was read": (
        "set-full",
        [("add", 362, None, 1, 2), read([362], 3, 4), read([], 20, 21)],
        "Lost: 362, acknowledged by n1 at 2.000 s, was last returned by n2 at 4.000 s and is "
        "missing from all later reads.",
        2,
    ),
    "unexpected element": (
        "set-full",
        [("add", 1, None, 1, 2), read([1, 8], 3, 4)],
        "Value that was never added: n2 answered 8 at 4.000 s.",
        4,
    ),
    "element whose add failed": (
        "set-full",
        [("add", 1, None, 1, 2), ("add", 8, "fail", 1, 2.5), read([1, 8], 3, 4)],
        "Failed add took effect: n3 answered 8 at 4.000 s, but its add was reported as failed by "
        'n2 at 2.500 s (timeout: after 5 s).',
        2.5,
    ),
    "value that came out before it went in, and again": (
        "fifo-queue",
        [("dequeue", None, 8, 1, 2.5), ("enqueue", 8, None, 3, 4), ("dequeue", None, 8, 5, 6)],
        "Out too early: n1 answered 8 at 2.500 s, before a client of n2 began to insert it at "
        "3.000 s.",
        2.5,
    ),
    "value in a queue whose enqueue failed": (
        "fifo-queue",
        [("enqueue", 8, "fail", 1, 2.5), ("dequeue", None, 8, 3, 4)],
        "Failed enqueue took effect: n2 answered 8 at 4.000 s, but its enqueue was reported as "
        'failed by n1 at 2.500 s (timeout: after 5 s).',
        2.5,
    ),
    "lost from a queue": (
        "total-queue",
        [("enqueue", 1, None, 1, 2), ("enqueue", 2, None, 1.5, 3), ("dequeue", None, 2, 4, 5),
         ("dequeue", None, None, 6, 7)],
        "Lost: 1, acknowledged by n1 at 2.000 s, was never dequeued; a client of n4 found the "
        "queue "
        "empty at 7.000 s.",
        2,
    ),
    "dequeued twice": (
        "total-queue",
        [("enqueue", 1, None, 1, 2), ("dequeue", None, 1, 3, 4), ("dequeue", None, 1, 5, 6)],
        "Duplicate: 1 was enqueued once but dequeued 2 times: by n2 at 4.000 s, by n3 at "
        "6.000 s.",
        6,
    ),
    "counter": (
        "counter-bounds",
        [("add", 5, None, 1, 2), read(3, 3, 4)],
        "Too low: n2 answered 3 at 4.000 s, but the counter was at least 5 throughout the read.",
        4,
    ),
    "bank": (
        "bank",
        [read({"a": 5, "b": 5}, 1, 2), read({"a": 4, "b": 5}, 5, 6),
         ("transfer", {"from": "a", "to": "b", "amount": 1}, None, 3, 4)],
        "Wrong total: n2 answered balances that sum to 9 at 6.000 s, but the total was 10 at "
        "the first "
        "read at 2.000 s (-1).",
        6,
    ),
    "unique ids": (
        "unique-ids",
        [("generate", None, 7, 1, 2), ("generate", None, 7, 3, 4)],
        "Duplicate id: 7 was given out 2 times: by n1 at 2.000 s, by n2 at 4.000 s.",
        4,
    ),
    "watch": (
        "watch",
        [write(1, 1, 2), write(2, 3, 4), write(3, 5, 6),
         ("watch", 0, [[1, 1], [2, 2], [3, 3]], 7, 8), ("watch", 0, [[1, 1], [3, 3]], 9, 10)],
        "Not reliable: process 5, watching n5, asked for all changes and received the "
        "changes before and after revision 2, but not 2 (revision 2), at 10.000 s.",
        10,
    ),
    "queue out of order": (
        "fifo-queue",
        [("enqueue", 1, None, 1, 2), ("enqueue", 2, None, 3, 4), ("dequeue", None, 2, 5, 6),
         ("dequeue", None, 1, 7, 8)],
        "Out of order: n3 answered 2 at 6.000 s, but 1, which was enqueued earlier "
        "(acknowledged by n1 "
        "at 2.000 s), was dequeued only later, by n4 at 8.000 s.",
        6,
    ),
    "two holders": (
        "mutex",
        [("acquire", None, None, 1, 2), ("acquire", None, None, 3, 4)],
        "Two holders: process 2 acquired the lock, acknowledged by n2 at 4.000 s, while process 1 "
        "held it, acknowledged by n1 at 2.000 s.",
        4,
    ),
    "counter that grows by one": (
        "counter",
        [("add", 1, None, 1, 2), ("add", 1, None, 3, 4), read(1, 5, 6)],
        "Too low: n3 answered 1 at 6.000 s, but the count was at least 2 when the read began.",
        6,
    ),
    "set that is linearizable": (
        "set",
        [("add", 1, None, 1, 2), ("add", 2, None, 3, 4), read([2], 5, 6)],
        "Lost: 1, acknowledged by n1 at 2.000 s, is missing from all reads; n3 answered 1 "
        "element at 6.000 s.",
        2,
    ),
    "set that was read before and after": (
        "set",
        [read([], 1, 2), ("add", 1, None, 3, 4), read([], 5, 6)],
        "Lost: 1, acknowledged by n2 at 4.000 s, is missing from all reads; n3 answered 0 "
        "elements at 6.000 s.",
        4,
    ),
    "set with a later element only": (
        "set",
        [read([2], 1, 6), ("add", 1, None, 2, 3), ("add", 2, None, 4, 5)],
        "Lost: 1, acknowledged by n2 at 3.000 s, is missing from all reads; n1 answered 2 at "
        "6.000 s, which "
        "was added later.",
        3,
    ),
    "stale read of a list": (
        "append",
        [("append", 1, None, 1, 2), read([1], 1.5, 6), read([], 3, 4)],
        "Stale read: n3 answered 0 elements at 4.000 s without 1, acknowledged by n1 at 2.000 s, "
        "before the read began; n2 answered 1 at 6.000 s.",
        4,
    ),
    "stale read of a set": (
        "set",
        [("add", 1, None, 1, 2), read([1], 1.5, 6), read([], 3, 4)],
        "Stale read: n3 answered 0 elements at 4.000 s without 1, acknowledged by n1 at 2.000 s, "
        "before the read began; n2 answered 1 at 6.000 s.",
        4,
    ),
    "list that was read shorter than before": (
        "append",
        [("append", 1, None, 1, None), read([1], 2, 3), read([], 4, 5)],
        "Stale read: n3 answered 0 elements at 5.000 s. The newer 1 had been read before (n2 "
        "answered 1 at 3.000 s). "
        "The only append of 1 began on n1 at 1.000 s, and its outcome is unknown.",
        5,
    ),
    "set that was read too early": (
        "set",
        [read([1], 1, 2), ("add", 1, None, 3, 4)],
        "Read too early: n1 answered 1 at 2.000 s, before a client of n2 began to add it "
        "at 3.000 s.",
        2,
    ),
}  # fmt: skip


@pytest.mark.parametrize("name", COUNTED)
def test_other_data(name: str) -> None:
    model, rows, sentence, moment_s = COUNTED[name]
    history = played(*rows)
    finding = first(history, model, level="exactly-once" if model == "total-queue" else None)
    assert finding.message.splitlines()[0] == sentence
    assert {op.index: op.time for op in history.ops}[finding.moment] == moment_s * 1e9


@pytest.mark.parametrize(
    ("model", "put", "found"),
    [
        ("register", "write", ("read", None, 8)),
        ("sessions", "write", ("read", None, 8)),
        ("set-full", "add", ("read", None, [8])),
        ("append", "append", ("read", None, [8])),
        ("fifo-queue", "enqueue", ("dequeue", None, 8)),
        ("total-queue", "enqueue", ("dequeue", None, 8)),
        ("log", "send", ("read", 0, [[0, 8]])),
    ],
)
def test_a_write_that_failed_later_did_not_take_effect_before(
    model: str, put: str, found: tuple[str, object, object]
) -> None:
    done = 1 if model == "log" else 9  # the offset, or the value again
    early = played((*found, 3, 4), (put, 8, "fail", 5, 6), (put, 9, done, 7, 8))
    assert first(early, model).message.startswith("Value that was never")
    late = played((*found, 5.5, 7), (put, 8, "fail", 5, 6), (put, 9, done, 8, 9))
    assert first(late, model).message.startswith(f"Failed {put} took effect")


def test_session_guarantee() -> None:
    def op(kind, f, value, time, process):
        return Op(kind, process, f, time=time * 10**9, value=value, node=f"n{process}")

    ops = []
    for place, (f, value, process) in enumerate(
        [("write", 1, 1), ("cas", [1, 2], 1), ("read", 2, 2), ("read", 1, 2)]
    ):
        asked = None if f == "read" else value
        ops += [op(OpType.INVOKE, f, asked, 2 * place, process)]
        ops += [op(OpType.OK, f, value, 2 * place + 1, process)]
    message = first(History(ops), "sessions", level="monotonic-reads").message
    assert message.splitlines()[0] == (
        "Monotonic reads violated: process 2 found 2 and later 1 on n2 at 7.000 s, but 1 came "
        "before 2."
    )


def test_nodes_that_contradict_each_other() -> None:
    states = {f"n{n}": {"applied": 9, "state_hash": "ab" if n < 3 else "cd"} for n in (1, 2, 3)}
    result = Agreement().check(History([]), Evidence(end_states=states))
    assert result.findings[0].message == (
        "Nodes disagree: after recovery, with everything applied up to index 9, "
        "n1, n2 have state ab but n3 has state cd."
    )
    line = "2026-01-01T00:00:01.000Z mono_ms=5 {} role=leader term=4 "
    logs = {node: [line.format(node)] * 2 for node in ("n1", "n3")}
    assert RaftLog().check(History([]), Evidence(logs=logs)).findings[0].message == (
        "Two leaders: n3 led in term 4 (log line 1), and so did n1."
    )
    panic = LogPatterns().check(History([]), Evidence(logs={"n3": ["ok", "panic: no room"]}))
    assert panic.findings[0].message == "Crash of n3: panic: no room (log line 2)."


def test_what_a_register_headline_names_proves_it() -> None:
    """The operations it names, with every write and read of the value, contradict each other.

    All other writes may have happened at any time, or never.
    """
    seen = 0
    kinds = set()
    for seed in range(1500):
        rng = random.Random(f"headline {seed}")
        acts = messy(rng) if rng.random() < 0.5 else []
        if not acts:
            values = rng.choice([None, 3, 6])
            acts = simulated(rng, 12, 4, values=values, crash_rate=0.1, mix=(1, 1, 2))
            acts = mutated(rng, acts, values or 10)
        (subject,) = subjects(CasRegister(), {None: list(as_history(acts).operations)})
        budget = Budget(Limits())
        stuck = decide(subject.search(budget), budget)
        found = headline(subject, stuck.step) if isinstance(stuck, Stuck) else None
        if found is None:
            continue
        call = subject.steps.call[stuck.step]
        assert call in found.ops
        value = subject.model.needs(subject.steps.action(stuck.step))
        about = {
            step.call
            for step in subject.steps
            if value in (subject.model.leaves(step.action), subject.model.needs(step.action))
        }
        kept = [
            act if act.call in about or act.call in found.ops else act._replace(ret=None)
            for act in acts
            if act.call in about or act.call in found.ops or act.f != "read"
        ]
        assert not is_linearizable_wgl(None, kept), f"seed {seed}: {found}"
        seen += 1
        kinds.add(re.match("[^:]+", found.sentence)[0])
    assert seen > 300
    assert len(kinds) >= 5, kinds


def test_a_number_that_comes_back_as_a_text_is_told_as_such() -> None:
    text = edn("0 invoke write 5", "0 ok write 5", "0 invoke read", '0 ok read "5"')
    (finding,) = judge_text(text, "register").findings
    assert finding.message.splitlines()[0] == (
        'Value that was never written: process 0 read "5" in op 2. The similar value 5 was '
        "written; "
        "check that the client decodes what it reads."
    )
