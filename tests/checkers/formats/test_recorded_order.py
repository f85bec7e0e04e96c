"""Recorders write events down in different orders, which changes no verdict."""

import json
import random
from collections.abc import Callable, Sequence

import pytest
from tests.checkers.generate import as_history, messy
from tests.checkers.oracle import Act, is_linearizable
from tests.checkers.recorded import judge_text, read_text

from labrys.checkers.history import HistoryError, encode_op
from labrys.checkers.op import Op, OpType
from labrys.checkers.verdict import Verdict

VALID, INVALID, UNKNOWN = Verdict.VALID, Verdict.INVALID, Verdict.UNKNOWN
MS = 1_000_000


def written(events: Sequence[Op]) -> bytes:
    return b"".join(encode_op(op) + b"\n" for op in events)


def by_few(acts: Sequence[Act]) -> list[Act]:
    """Let clients go on with the next operation when one has ended."""
    free_at: list[int] = []
    found = []
    for act in sorted(acts, key=lambda act: act.call):
        free = [client for client, ret in enumerate(free_at) if ret < act.call]
        client = free[0] if free else len(free_at)
        free_at[client:] = [act.ret or 1_000, *free_at[client + 1 :]]
        found.append(act._replace(process=client))
    return found


def when_done(rng: random.Random, events: Sequence[Op]) -> list[Op]:
    """Both events of an operation when it is done; what is never done comes last."""
    found: list[Op] = []
    running: dict[int | str, Op] = {}
    for op in events:
        if op.type is OpType.INVOKE:
            running[op.process] = op
        else:
            found += [running.pop(op.process), op]
    return [*found, *running.values()]


def by_client(rng: random.Random, events: Sequence[Op]) -> list[Op]:
    """A file for each client, joined."""
    return sorted(events, key=lambda op: str(op.process))


def a_little_late(rng: random.Random, events: Sequence[Op]) -> list[Op]:
    """Threads that took the time and then had to wait for each other."""
    written_at: dict[int | str, int] = {}
    late = []
    for op in events:
        written_at[op.process] = max(
            written_at.get(op.process, 0) + 1, op.time + rng.randrange(2 * MS)
        )
        late.append((written_at[op.process], op))
    return [op for _, op in sorted(late, key=lambda one: one[0])]


def shuffled(rng: random.Random, events: Sequence[Op]) -> list[Op]:
    """In any order, but with indices."""
    numbered = [Op(op.type, op.process, op.f, n, value=op.value) for n, op in enumerate(events)]
    rng.shuffle(numbered)
    return numbered


@pytest.mark.nightly_cases("when_done|by_client")
@pytest.mark.parametrize(
    ("recorder", "least"),
    [(when_done, 290), (by_client, 290), (a_little_late, 290), (shuffled, 290)],
)
def test_no_recorder_changes_a_verdict(
    recorder: Callable[[random.Random, Sequence[Op]], list[Op]], least: int
) -> None:
    rng = random.Random(18)
    verdicts = set()
    decided = 0
    for _ in range(300):
        acts = by_few(messy(rng))
        history = as_history(acts)
        events = [
            Op(op.type, op.process, op.f, time=MS * n, value=op.value)
            for n, op in enumerate(history.ops)
        ]
        found = judge_text(written(recorder(rng, events)), "cas-register").verdict
        if found is UNKNOWN:
            continue
        decided += 1
        assert found is (VALID if is_linearizable(None, acts) else INVALID), acts
        verdicts.add(found)
    assert verdicts == {VALID, INVALID}
    assert decided > least, decided


def timed(*events: str) -> str:
    """Return events in EDN, each from `time process type f value`."""
    return "".join(
        "{{:time {}, :process {}, :type :{}, :f :{}, :value {}}}\n".format(*event.split(maxsplit=4))
        for event in events
    )


def test_edn_whose_lines_go_back_in_time_is_judged_by_time() -> None:
    """By its lines the read ended before the write began."""
    text = timed(
        "20000000 1 invoke read nil", "50000000 1 ok read 3",
        "10000000 0 invoke write 3", "60000000 0 ok write 3",
    )  # fmt: skip
    assert judge_text(text, "register").verdict is VALID
    assert read_text(text).readings["order"] == "time"
    late = text.replace(":time 50000000", ":time 5000000").replace(":time 20000000", ":time 200000")
    assert judge_text(late, "register").verdict is INVALID


def test_order_and_times_that_lead_to_two_verdicts_are_no_verdict() -> None:
    """By the lines the read came before 4 was written, by the times after it."""
    text = timed(
        "10000000 0 invoke write 3", "20000000 0 ok write 3",
        "50000000 1 invoke read nil", "60000000 1 ok read 3",
        "30000000 0 invoke write 4", "40000000 0 ok write 4",
    )  # fmt: skip
    found = judge_text(text, "register")
    assert found.verdict is UNKNOWN
    assert "the line order and the timestamps disagree about the order in which" in found.summary
    assert (
        judge_text(text.replace(":read, :value 3", ":read, :value 5"), "register").verdict
        is INVALID
    )


@pytest.mark.parametrize(("read", "verdict"), [("5", VALID), ("nil", UNKNOWN), ("9", INVALID)])
def test_what_begins_in_the_moment_of_an_end_may_have_come_before_it(
    read: str, verdict: Verdict
) -> None:
    """Client 1 went on reading in the millisecond in which 5 was written."""
    text = timed(
        "15 1 invoke read nil", "20 1 ok read nil", "20 1 invoke read nil", f"30 1 ok read {read}",
        "10 0 invoke write 5", "20 0 ok write 5",
    )  # fmt: skip
    assert judge_text(text, "register", nil_read="absent").verdict is verdict


def test_a_lock_is_released_by_its_holder_in_the_moment_of_its_acquisition() -> None:
    def operation(client: int, op: str, call: int, ret: int) -> str:
        return json.dumps({"ClientId": client, "Input": {"op": op}, "Call": call, "Return": ret})

    held = [operation(0, "acquire", 10, 20), operation(0, "release", 20, 30)]
    good = [*held, operation(1, "acquire", 30, 40), operation(1, "release", 40, 40)]
    bad = [*held, operation(1, "release", 50, 60)]
    assert judge_text("\n".join(good), "owned-mutex").verdict is VALID
    assert judge_text("\n".join(bad), "owned-mutex").verdict is INVALID


def test_events_without_an_index_stand_where_they_are() -> None:
    """Some write remarks about faults between operations, which alone are numbered."""
    numbered = [
        '{"index": 0, "type": "invoke", "process": 0, "f": "write", "value": 1}',
        '{"type": "info", "process": "nemesis", "f": "kill"}',
        '{"index": 1, "type": "ok", "process": 0, "f": "write", "value": 1}',
        '{"index": 2, "type": "invoke", "process": 0, "f": "read"}',
        '{"index": 3, "type": "ok", "process": 0, "f": "read", "value": 1}',
    ]
    assert judge_text("\n".join(numbered), "register").verdict is Verdict.VALID
    mixed = [*numbered[3:], *numbered[:3]]
    with pytest.raises(HistoryError, match="index"):
        judge_text("\n".join(mixed), "register")


def ended(process: int, *steps: list[object], f: str | None = "txn") -> str:
    event = {"type": "ok", "process": process, "value": steps}
    return json.dumps(event if f is None else {**event, "f": f}) + "\n"


def test_lines_of_ends_alone_convict_nobody_by_real_time() -> None:
    written = ended(0, ["w", "x", 1]) + ended(1, ["r", "y", None])
    result = judge_text(written + ended(1, ["r", "x", None]), "txn")
    assert (result.verdict, "no invocations" in result.summary) == (Verdict.UNKNOWN, True)
    assert judge_text(written + ended(1, ["r", "x", 2]), "txn").verdict is Verdict.INVALID


@pytest.mark.parametrize("f", ["read", None])
@pytest.mark.parametrize(("found", "verdict"), [(1, Verdict.VALID), (2, Verdict.INVALID)])
def test_ends_of_transactions_are_known_by_their_values(
    f: str | None, found: int, verdict: Verdict
) -> None:
    text = ended(0, ["w", "x", 1], f="write") + ended(1, ["r", "x", found], f=f)
    assert judge_text(text, "rw-register", level="serializable").verdict is verdict
