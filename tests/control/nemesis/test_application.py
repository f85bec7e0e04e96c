"""The faults of an application: one at a time, short, and aimed at requests in flight."""

import random
import re
import shlex
import threading
import time
from collections import Counter
from itertools import pairwise
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import msgspec
import pytest
import yaml
from tests.control.nemesis.test_rounds import SECOND, faults, kind, starts

from labrys.checkers.op import NEMESIS, Op, OpType
from labrys.control.errors import UsageError
from labrys.control.experiments.shrinking.smaller import explicit, with_faults
from labrys.control.nemesis.events.watches import RequestWatch, Wish
from labrys.control.nemesis.ledger import read_ledger
from labrys.control.nemesis.timing.episodes.application import ApplicationRounds
from labrys.control.nemesis.timing.fault_plan import at_their_places
from labrys.control.nemesis.timing.pace import InRounds, Pace
from labrys.control.nemesis.timing.progress import Progress
from labrys.control.nemesis.timing.schedule import Timetable
from labrys.control.run.lifecycle import RunOutcome, run_test
from labrys.control.run.options import RunOptions
from labrys.control.scenario.rerun import rerun_command
from labrys.control.scenario.resolve import resolve
from labrys.control.spec.spec import Spec
from labrys.control.spec.writing import to_yaml
from labrys.workloads import generator as gen
from labrys.workloads.generator.simulate import simulate

SERVICES = Path(__file__).parents[2] / "promises" / "services"
CARDS = {"env": "sim", "system": str(SERVICES / "cards.py"), "seed": 1}
EVERYTHING = {"targets": "all", "nodes": ["n1", "n2", "n3"]}
KINDS = [kind(name, EVERYTHING) for name in ("partition", "kill", "pause")]


class Application:
    """Serves nothing during a fault, and for `recovery_s` after it."""

    def __init__(self, recovery_s: float) -> None:
        self._recovery_ns = recovery_s * SECOND
        self._serves_from_ns = 0.0

    def __call__(self, op: Op) -> tuple[Op, int]:
        if op.process != NEMESIS:
            outcome = OpType.OK if op.time >= self._serves_from_ns else OpType.FAIL
            return msgspec.structs.replace(op, type=outcome), 1_000_000
        is_undo = op.f.startswith("stop-")
        self._serves_from_ns = op.time + self._recovery_ns if is_undo else float("inf")
        return msgspec.structs.replace(op, value={**(op.value or {}), "bit": True}), 0


def scripted(kinds: list[Any], time_limit_s: float, recovery_s: float = 0.1) -> list[Op]:
    clients = gen.clients(gen.repeat(gen.template("write")))
    pace = Pace(Progress(lambda op: True, 0), random.Random(1), rate=10, keeps_rate=True)
    steps = ApplicationRounds(kinds, Timetable(5.0, time_limit_s=time_limit_s), "1", pace).steps()
    both = gen.time_limit(time_limit_s, InRounds(clients, pace, steps))
    return simulate(both, clients=3, system=Application(recovery_s), seed=1, ops_max=20_000)


def holds_s(history: list[Op]) -> list[float]:
    ops = faults(history)
    return [(b.time - a.time) / SECOND for a, b in zip(ops[::2], ops[1::2], strict=False)]


@pytest.mark.parametrize("recovery_s", [0.1, 4.0])
def test_one_fault_at_a_time_leaves_most_requests_served(recovery_s: float) -> None:
    history = scripted(KINDS, 100, recovery_s)
    for first, second in pairwise(faults(history)):
        assert first.f.startswith("stop-") or second.f == f"stop-{first.f}"
    ended = [op.type for op in history if op.type in (OpType.OK, OpType.FAIL)]
    assert ended.count(OpType.OK) / len(ended) > 0.65


def test_pauses_are_both_short_and_longer_than_an_operation_may_take() -> None:
    lengths = holds_s(scripted(KINDS[2:], 100))[:5]
    assert min(lengths) < 0.6
    assert max(lengths) > 3


def test_a_length_that_was_given_stays() -> None:
    lengths = holds_s(scripted([kind("pause", EVERYTHING, hold_s=9)], 60))
    assert lengths
    assert lengths == pytest.approx([9] * len(lengths), abs=1e-3)


def test_every_kind_has_its_turn_in_a_short_test() -> None:
    assert {op.f for op in starts(scripted(KINDS, 4))} == {"partition", "kill", "pause"}


@pytest.mark.parametrize(
    ("fields", "timing"),
    [
        ({}, "application"),
        ({"fault_rounds": 3}, "application"),
        ({"fault_interval": 5}, "cluster"),
        ({"fault_quiet": 1}, "cluster"),
        ({"faults_at_once": 1}, "cluster"),
        ({"fault_timing": "cluster"}, "cluster"),
        ({"system": "raftkv"}, None),
        ({"system": "raftkv", "fault_timing": "application"}, "application"),
    ],
)
def test_the_timing_is_chosen_once_and_stored(fields: dict[str, Any], timing: str | None) -> None:
    spec = resolve({**CARDS, "faults": ["kill"], **fields})
    assert spec.fault_timing == timing
    assert resolve(yaml.safe_load(to_yaml(spec))) == spec
    assert dict(pairwise(shlex.split(rerun_command(spec)))).get("--fault-timing") == timing


def test_a_spec_from_before_this_timing_keeps_its_fixed_times() -> None:
    stored = yaml.safe_load(to_yaml(resolve({**CARDS, "faults": ["kill"]})))
    del stored["fault_timing"]
    assert resolve(stored).fault_timing == "cluster"


@pytest.mark.parametrize(
    ("fields", "said"),
    [
        ({"fault_timing": "app"}, "--fault-timing: .*'app'"),
        ({"fault_timing": "application", "fault_quiet": 1}, "--fault-quiet: .*timing cluster"),
    ],
)
def test_a_bad_timing_is_refused(fields: dict[str, Any], said: str) -> None:
    with pytest.raises(UsageError, match=said):
        resolve({**CARDS, "faults": ["kill"], **fields})


def test_on_real_nodes_a_fault_waits_for_a_request_to_its_target() -> None:
    watch = RequestWatch(SimpleNamespace(monotonic_s=time.monotonic, sleep=time.sleep))  # type: ignore[arg-type]
    ended = threading.Event()

    def send() -> None:
        index = 0
        while not ended.wait(0.001):
            index += 1
            node = f"n{index % 2 + 1}"
            op = Op(index=index, type=OpType.INVOKE, process=index, f="pay", key=node, node=node)
            watch.see(op, is_write=True)

    for node in ("n1", "n2"):
        watch.see(Op(type=OpType.INVOKE, process=node, f="look", node=node), is_write=False)
    assert watch.wait(Wish(["n2"], 0.001, "pay", "1")) is None
    clients = threading.Thread(target=send)
    clients.start()
    seen = watch.wait(Wish(["n2"], 20, "pay", "1"))
    ended.set()
    clients.join()
    assert seen is not None
    assert (seen.node, seen.place) == ("n2", "pay on n2")


def played(spec: Spec, folder: Path) -> RunOutcome:
    return run_test(spec, folder, RunOptions(draw=False))


def events_of(outcome: RunOutcome) -> list[dict[str, Any]]:
    return [event.at for event in read_ledger(outcome.run.ledger) if event.at]


@pytest.mark.integration(needs="simulator")
def test_faults_meet_requests_and_meet_them_again_from_a_list(tmp_path: Path) -> None:
    aimed = {name: {"at": ["request"], "hold_s": 0.1} for name in ("pause", "answers", "kill")}
    outcome = played(resolve({**CARDS, "faults": aimed, "fault_rounds": 3, "rate": 30}), tmp_path)
    assert outcome.results.verdict == "valid"
    met = [(at["place"], at["after_s"]) for at in events_of(outcome)]
    assert len(met) >= 3
    assert re.search(r"paused [\d.]+ ms after \w+ on k\d+ was", outcome.run.history.read_text())
    spec = explicit(outcome.run)
    pinned = at_their_places(spec.fault_plan, read_ledger(outcome.run.ledger))
    again = played(resolve(msgspec.to_builtins(with_faults(spec, pinned))), tmp_path)
    assert [(at["place"], at["after_s"]) for at in events_of(again)] == met


def in_episodes(
    kinds: list[Any], rounds: int, clients: int = 8, recovery_s: float = 0.1
) -> list[Op]:
    load = gen.clients(gen.repeat(gen.template("write")))
    pace = Pace(Progress(lambda op: True, 0, clients=clients), random.Random(1), rate=10)
    timetable = Timetable(5.0, time_limit_s=900, rounds=rounds)
    both = InRounds(load, pace, ApplicationRounds(kinds, timetable, "1", pace).steps())
    return simulate(both, clients=clients, system=Application(recovery_s), seed=1, ops_max=20_000)


def test_an_episode_sends_only_a_few_operations() -> None:
    history = in_episodes(KINDS, 30)
    assert len(starts(history)) == 30
    assert sum(op.type is OpType.INVOKE and op.is_client for op in history) < 30 * 15


def test_slow_recoveries_cost_no_fault_its_episodes() -> None:
    kinds = [kind(name, EVERYTHING) for name in ("kill", "clock")]
    kinds[1].is_optional = True
    counts = Counter(op.f for op in starts(in_episodes(kinds, 12, recovery_s=25)))
    assert counts == {"kill": 6, "clock": 6}


def test_faults_whose_effects_may_last_come_last() -> None:
    kinds = [kind(name, EVERYTHING) for name in ("clock", "silence", "kill")]
    order = [op.f for op in starts(in_episodes(kinds, 6))]
    assert order == ["kill", "kill", "silence", "silence", "clock", "clock"]


@pytest.mark.parametrize(("clients", "most_at_once"), [(8, 4), (40, 40)])
def test_clients_in_reserve_ask_all_at_once_during_a_long_stall(clients, most_at_once) -> None:
    history = in_episodes([kind("pause", {"targets": "one", "nodes": ["n1"]})], 2, clients)
    begun = [op.time for op in history if op.type is OpType.INVOKE and op.is_client]
    during = Counter(time for time in begun if time > starts(history)[0].time)
    assert most_at_once // 2 <= max(during.values()) <= most_at_once
    assert (max(holds_s(history)) > 30) == (clients == 40)
