"""Rounds of faults against a store that is only a function: their times follow what it does."""

import random
from itertools import pairwise
from types import SimpleNamespace
from typing import Any

import msgspec
import pytest

from labrys.checkers.op import NEMESIS, Op, OpType
from labrys.checkers.run.stats import OK_MIN
from labrys.control.clients.write_watch import WriteWatch
from labrys.control.nemesis.timing.pace import InRounds, Pace
from labrys.control.nemesis.timing.progress import Progress
from labrys.control.nemesis.timing.rounds import MixedRounds
from labrys.control.nemesis.timing.schedule import Timetable
from labrys.workloads import generator as gen
from labrys.workloads.generator.simulate import simulate

SECOND = 10**9


def kind(name: str, plan: dict[str, Any], hold_s: float | None = None) -> Any:
    """What the script needs of a fault package."""
    return SimpleNamespace(
        kind=name,
        start_f=name,
        stop_f=f"stop-{name}",
        weight=1,
        system=None,
        is_optional=False,
        hold_s=hold_s,
        interval_s=None,
        env=SimpleNamespace(nodes=("n1", "n2", "n3")),
        plan=lambda turn, seed: plan,
    )


ISOLATE = kind("partition", {"shape": "isolate-leader", "targets": "leader", "nodes": ["n1"]})
KILL_ALL = kind("kill", {"targets": "all", "nodes": ["n1", "n2", "n3"]})


class Store:
    """Serves at once after its start, and `election_s` after each fault, or after its undo."""

    def __init__(self, election_s: float, *, harmless_faults: int = 0) -> None:
        self._election_ns = election_s * SECOND
        self._harmless_faults = harmless_faults
        self._serves_from_ns = 0.0

    def __call__(self, op: Op) -> tuple[Op, int]:
        if op.process != NEMESIS:
            outcome = OpType.OK if op.time >= self._serves_from_ns else OpType.FAIL
            return msgspec.structs.replace(op, type=outcome), 1_000_000
        if op.f.startswith("stop-"):
            self._serves_from_ns = op.time
            return op, 0
        self._serves_from_ns = op.time + self._election_ns
        self._harmless_faults -= 1
        return msgspec.structs.replace(op, value={**op.value, "bit": self._harmless_faults < 0}), 0


class Watched(gen.Generator, frozen=True):
    child: gen.Generator
    watch: WriteWatch

    def op(self, ctx):
        return (step := self.child.op(ctx)) and (step[0], Watched(step[1], self.watch))

    def update(self, ctx, event):
        self.watch.see(event, is_write=True)
        return Watched(self.child.update(ctx, event), self.watch)


def played(
    store: Store,
    *kinds: Any,
    rounds: int = 6,
    seed: int = 1,
    keeps_rate: bool = False,
    promised_s: float | None = None,
    start_s: int = 0,
    **more: Any,
) -> list[Op]:
    clients = gen.clients(gen.repeat(gen.template("write")))
    watch = WriteWatch(promised_s) if promised_s else None
    progress = Progress(lambda op: True, -start_s * SECOND, watch=watch)
    pace = Pace(progress, random.Random(seed), rate=20, keeps_rate=keeps_rate)
    steps = MixedRounds(kinds, Timetable(5.0, rounds=rounds, **more), str(seed), pace).steps()
    both = InRounds(clients, pace, steps)
    source = Watched(both, watch) if watch else both
    return simulate(source, clients=3, system=store, seed=seed, ops_max=20_000)


def faults(history: list[Op]) -> list[Op]:
    return [op for op in history if op.process == NEMESIS][::2]


def starts(history: list[Op]) -> list[Op]:
    return [op for op in faults(history) if not op.f.startswith("stop-")]


def writes(history: list[Op], after: Op, before: Op) -> int:
    return sum(op.type is OpType.OK for op in history[after.index : before.index])


def test_a_slow_first_start_is_not_taken_for_an_election() -> None:
    history = played(Store(0.2), KILL_ALL, start_s=60)
    assert len(starts(history)) == 6
    assert history[-1].time < 20 * SECOND


def test_a_slow_first_start_still_gets_a_slow_first_failover() -> None:
    history = played(Store(15), ISOLATE, start_s=15, rounds=1)
    assert writes(history, *faults(history))


@pytest.mark.parametrize("election_s", [0.2, 5.0])
def test_each_fault_lasts_until_the_next_leader_has_taken_writes(election_s: float) -> None:
    history = played(Store(election_s), ISOLATE)
    ops = faults(history)
    assert [op.f for op in ops] == ["partition", "stop-partition"] * 6
    assert all(writes(history, *fault) for fault in zip(ops[::2], ops[1::2], strict=True))
    assert 6 * election_s < history[-1].time / SECOND < 6 * (2 * election_s + 1)


def test_clients_slow_down_in_an_outage_unless_its_length_is_judged() -> None:
    def refused(**more: Any) -> int:
        return sum(op.type is OpType.FAIL for op in played(Store(5), ISOLATE, **more))

    assert refused() < 6 * 30
    assert refused(keeps_rate=True) > 6 * 90


def test_a_limit_on_stalls_adds_requests_only_to_long_outages() -> None:
    assert played(Store(2), ISOLATE, promised_s=20) == played(Store(2), ISOLATE)
    history = played(Store(9), ISOLATE, rounds=1, promised_s=6)
    times = [op.time for op in history if op.type is OpType.FAIL]
    assert len(times) > 8 * 6
    assert all(b - a <= SECOND // 6 for a, b in pairwise(times) if a > times[0] + SECOND)


def test_one_partition_may_follow_another_without_a_heal() -> None:
    ops = faults(played(Store(0.2), ISOLATE, rounds=40))
    gaps = {start.time - stop.time for stop, start in zip(ops[1::2], ops[2::2], strict=False)}
    assert min(gaps) <= 1000 < max(gaps)


def test_without_a_failover_it_waits_long_only_once_and_then_heals() -> None:
    history = played(Store(float("inf")), ISOLATE)
    ops = faults(history)
    held_s = [(b.time - a.time) / SECOND for a, b in zip(ops[::2], ops[1::2], strict=True)]
    assert held_s[0] == pytest.approx(10)
    assert max(held_s[1:]) < 1
    assert all(writes(history, *pair) for pair in pairwise(starts(history)))


def test_a_killed_majority_is_not_waited_for() -> None:
    ops = faults(played(Store(float("inf")), KILL_ALL))
    assert all(b.time - a.time < SECOND / 5 for a, b in zip(ops[::2], ops[1::2], strict=True))


def test_a_kind_keeps_its_own_hold() -> None:
    start, stop = faults(played(Store(0.2), kind("clock", {}, hold_s=3), rounds=1))
    assert stop.time - start.time == pytest.approx(3 * SECOND)


@pytest.mark.parametrize(("at_once", "most"), [(None, 2), (1, 1)])
def test_no_more_faults_are_in_force_than_allowed(at_once: int | None, most: int) -> None:
    kinds = [kind(name, {}) for name in ("loss", "delay", "clock")]
    in_force = [0]
    for op in faults(played(Store(0), *kinds, rounds=20, at_once=at_once)):
        in_force.append(in_force[-1] + (-1 if op.f.startswith("stop-") else 1))
    assert (max(in_force), in_force[-1]) == (most, 0)


@pytest.mark.parametrize("seed", range(5))
def test_a_single_round_goes_on_until_there_is_evidence(seed: int) -> None:
    history = played(Store(0.2), ISOLATE, KILL_ALL, rounds=1, seed=seed)
    assert {op.f for op in starts(history)} == {"partition", "kill"}
    assert writes(history, history[0], history[-1]) >= OK_MIN - 1


@pytest.mark.parametrize(("harmless", "tried"), [(2, 3), (100, 5)])
def test_a_fault_without_effect_is_tried_a_few_times_more(harmless: int, tried: int) -> None:
    assert len(starts(played(Store(0, harmless_faults=harmless), ISOLATE, rounds=1))) == tried
