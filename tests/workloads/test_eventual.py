"""`level=eventual`, from the generators to the verdict, on replicas that lag or are broken."""

import itertools
import random
from collections.abc import Collection
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import msgspec
import pytest

from labrys.checkers.checker import Evidence, KeyChecker
from labrys.checkers.history import FINAL, MAIN, PHASE, History, encode_op
from labrys.checkers.long import long_history
from labrys.checkers.long import portions as _portions
from labrys.checkers.op import NEMESIS, Op, OpType
from labrys.checkers.verdict import CheckResult, Verdict
from labrys.workloads import generator as gen
from labrys.workloads.eventual.converging import ConvergingReads
from labrys.workloads.generator.simulate import simulate
from labrys.workloads.registry import WORKLOADS
from labrys.workloads.workload import parse_options

S = 1_000_000_000
NODES = ("n1", "n2", "n3")
CLIENTS = 3
OPTIONS = {"level": "eventual", "converge_s": 5, "ops_per_key": 20}
VALID, INVALID, UNKNOWN = Verdict.VALID, Verdict.INVALID, Verdict.UNKNOWN


class Replicas:
    """Every write reaches the other nodes within `lag_s`. Logical clocks decide which one wins."""

    def __init__(self, workload: str, seed: int = 0, lag_s: float = 3, flaw: str = "") -> None:
        self.workload, self.lag_s, self.flaw = workload, lag_s, flaw
        self.rng = random.Random(seed)
        self.writes: dict[str | None, list[tuple[tuple[int, str], Any, dict[str, float]]]] = {}
        """By key: version, value, and when each node has it."""
        self.began = 0
        self.down: Collection[str] = ()
        self.cache: dict[str | None, Any] = {}
        self.turns = itertools.count(1)

    def __call__(self, op: Op) -> tuple[Op, int]:
        node, now = node_of(op), self.began + op.time
        writes = self.writes.setdefault(op.key, [])
        here = [(version, value) for version, value, at in writes if at[node] <= now]
        kind, value = OpType.OK, op.value
        if op.f == "read":
            value = self._value(here)
            if self.flaw == "cache" and node == "n2":
                cached = self.cache.setdefault(op.key, value)
                value = value if next(self.turns) % 4 else cached
            is_broken = self.flaw == "unreadable" and op.key == "k1"
            if node in self.down or is_broken or self.rng.random() < 0.05:
                kind, value = OpType.FAIL, None
        else:
            kind = OpType.INFO if self.rng.random() < 0.05 else kind
            at = {other: now + self.rng.random() * self.lag_s * S for other in NODES} | {node: now}
            if self.flaw == "island" and node != "n2":
                at["n2"] = float("inf")
            version = (max(here)[0][0] + 1 if here else 0, node)
            is_dropped = self.rng.random() < (
                0.5 if kind is OpType.INFO else self.flaw == "loss" and 0.3
            )
            writes += [] if is_dropped else [(version, value, at)]
        return msgspec.structs.replace(op, type=kind, value=value, node=node), S // 200

    def _value(self, here: list[tuple[tuple[int, str], Any]]) -> Any:
        if self.workload == "read-write":
            return max(here)[1] if here else None
        values = [value for _, value in here]
        return values if self.workload == "set" else sum(values)


def node_of(op: Op) -> str:
    return op.node or NODES[int(op.process) % len(NODES)]


def run(
    store: Replicas, *, readers: int = CLIENTS, asked: Any = NODES, down: Collection[str] = ()
) -> list[Op]:
    workload = WORKLOADS[store.workload]
    options = parse_options(workload, OPTIONS, concurrency=CLIENTS)
    main = gen.limit(150, gen.stagger(0.01, gen.clients(workload.generator(options, CLIENTS))))
    ops = [Op(OpType.INFO, NEMESIS, PHASE, value=MAIN, time=0)] + [
        msgspec.structs.replace(op, node=node_of(op)) if op.is_client else op
        for op in simulate(main, clients=CLIENTS, system=store, seed=store.rng.randrange(99))
    ]
    reads = workload.final_generator(options, CLIENTS, ops)
    assert isinstance(reads, ConvergingReads)
    store.began, store.down = ops[-1].time, down
    ops.append(Op(OpType.INFO, NEMESIS, PHASE, value=FINAL, time=store.began))
    ops += [
        msgspec.structs.replace(op, process=9000 + int(op.process), time=store.began + op.time)
        for op in simulate(gen.clients(reads.at(asked)), clients=readers, system=store)
    ]
    return [msgspec.structs.replace(op, index=place) for place, op in enumerate(ops)]


def checker(name: str) -> KeyChecker:
    found = WORKLOADS[name].checker(parse_options(WORKLOADS[name], OPTIONS, concurrency=CLIENTS))
    assert isinstance(found, KeyChecker)
    return found


def judge(name: str, ops: list[Op]) -> CheckResult:
    return checker(name).check(History(ops), Evidence())


@pytest.mark.parametrize("name", ["set", "counter", "read-write"])
class TestEvery:
    def test_replicas_that_lag_are_valid_without_waiting_for_the_limit(self, name: str) -> None:
        for seed in range(6):
            store = Replicas(name, seed, lag_s=1)
            ops = run(store, readers=1 + seed)
            result = judge(name, ops)
            assert (result.verdict, result.data.get("unjudged")) == (VALID, None), seed
            assert ops[-1].time < store.began + 5 * S, seed

    @pytest.mark.parametrize("readers", [1, 2, 7])
    def test_a_node_that_gets_nothing_is_found_by_any_number_of_clients(
        self, name: str, readers: int
    ) -> None:
        result = judge(name, run(Replicas(name, flaw="island"), readers=readers))
        assert result.verdict is INVALID
        assert "divergence" in {finding.kind for finding in result.findings}

    def test_writes_that_no_node_has_are_lost(self, name: str) -> None:
        result = judge(name, run(Replicas(name, flaw="loss")))
        assert result.verdict is INVALID
        assert {finding.kind for finding in result.findings} == {"lost"}

    def test_a_cache_that_serves_some_of_the_reads_for_good_is_found(self, name: str) -> None:
        for seed in range(2):
            assert judge(name, run(Replicas(name, seed, 0, "cache"))).verdict is INVALID, seed

    def test_the_limit_decides_how_long_replicas_may_lag(self, name: str) -> None:
        assert judge(name, run(Replicas(name, lag_s=4.9))).verdict is VALID
        assert judge(name, run(Replicas(name, lag_s=20))).verdict is INVALID

    def test_a_run_that_is_cut_short_is_unknown(self, name: str) -> None:
        store = Replicas(name)
        ops = [op for op in run(store) if op.time < store.began + S]  # the replicas lag for 3 s
        for end in range(50, len(ops), len(ops) // 15):
            assert judge(name, ops[:end]).verdict is UNKNOWN, end

    def test_a_node_that_answers_no_final_read_is_unknown_but_hides_no_loss(
        self, name: str
    ) -> None:
        result = judge(name, run(Replicas(name), down=["n3"]))
        assert result.verdict is UNKNOWN
        assert "n3 answered no final read" in result.summary
        assert judge(name, run(Replicas(name, flaw="island"), down=["n3"])).verdict is INVALID

    def test_a_node_that_is_left_out_is_mentioned_and_may_have_taken_writes_along(
        self, name: str
    ) -> None:
        result = judge(name, run(Replicas(name), asked=NODES[:2]))
        assert (result.verdict, [*result.data["unjudged"]]) == (VALID, ["unread_nodes"])
        store = Replicas(name, lag_s=1e6)
        assert judge(name, run(store, asked=NODES[:1])).verdict is UNKNOWN

    def test_an_unreadable_key_does_not_keep_the_others_from_being_read(self, name: str) -> None:
        result = judge(name, run(Replicas(name, flaw="unreadable")))
        assert (result.verdict, [*result.data["per_key"]]) == (UNKNOWN, ["k1"])

    def test_a_long_run_is_judged_alike_in_portions(
        self, name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        monkeypatch.setattr(long_history, "_PORTION_BYTES", 100_000)
        monkeypatch.setattr(_portions, "gc", Mock(collect=lambda: 0))
        whole = run(Replicas(name, flaw="island"))
        for ops in (whole, whole[:250]):
            (tmp_path / "h").write_bytes(b"".join(encode_op(op) + b"\n" for op in ops))
            portions = long_history.LongHistory(tmp_path / "h").portions()
            in_portions, at_once = (
                checker(name).check_portions(portions, Evidence()),
                judge(name, ops),
            )
            assert (in_portions.verdict, in_portions.data) == (at_once.verdict, at_once.data)

    @pytest.mark.parametrize(
        ("options", "words"),
        [
            ({"converge_s": 5}, "only with level=eventual"),
            ({"level": "eventual", "converge_s": -1}, "0 or more seconds"),
            ({"level": "eventual", "converge_s": float("nan")}, "0 or more seconds"),
        ],
    )
    def test_a_limit_that_means_nothing_is_refused(
        self, name: str, options: Any, words: str
    ) -> None:
        with pytest.raises(ValueError, match=words):
            parse_options(WORKLOADS[name], options, concurrency=3)


def test_a_counter_that_returns_no_integer_is_convicted_in_a_run_and_refused_in_a_file() -> None:
    ops = run(Replicas("counter", lag_s=0))
    place = next(op.index for op in ops if op.f == "read" and op.type is OpType.OK)
    for at in (place, max(op.index for op in ops if op.type is OpType.OK)):
        garbled = [*ops]
        garbled[at] = msgspec.structs.replace(ops[at], value=str(ops[at].value))
        assert "Not a number" in judge("counter", garbled).reason
    assert judge("counter", [op for op in garbled if op.is_client]).verdict is Verdict.ERROR


def test_registers_need_distinct_values() -> None:
    with pytest.raises(ValueError, match="drop values=small"):
        parse_options(WORKLOADS["read-write"], OPTIONS | {"values": "small"}, concurrency=3)
