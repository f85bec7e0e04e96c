"""The register workloads expose losses, and send unusual operations to stores that take them."""

from collections.abc import Collection
from typing import Any

import pytest
from tests.workloads.stores import MS, MemoryStore

from labrys.checkers.checker import Evidence
from labrys.checkers.history import History
from labrys.checkers.long.stream import stream_of
from labrys.checkers.op import NEMESIS, Op, OpType
from labrys.checkers.verdict import Verdict
from labrys.workloads import generator as gen
from labrys.workloads.builtin.read_write import READ_WRITE
from labrys.workloads.builtin.register import REGISTER, RegisterClient
from labrys.workloads.client import DefiniteError, IndefiniteError, completion_of_error
from labrys.workloads.exposure import exposing
from labrys.workloads.exposure.probe import probe
from labrys.workloads.exposure.unusual import LARGE_TEXTS, TEXTS, Unusual
from labrys.workloads.generator.simulate import simulate
from labrys.workloads.workload import Workload

ALL = frozenset(Unusual)
NO_TEXTS = ALL - TEXTS.keys()


class Store(MemoryStore):
    """A correct store that can be restarted."""

    def restart(self) -> None:
        pass


class LosesTail(Store):
    """Forgets its last change at a restart."""

    def _may(self, operation: str) -> None:
        if self.values != getattr(self, "current", None):
            self.previous, self.current = getattr(self, "current", {}), dict(self.values)

    def restart(self) -> None:
        self._may("restart")
        self.values = self.previous


class Undead(Store):
    def __init__(self) -> None:
        super().__init__()
        self.deleted: dict[str, Any] = {}

    def delete(self, key: str) -> None:
        self.deleted[key] = self.values.get(key)
        super().delete(key)

    def restart(self) -> None:
        self.values = self.deleted | self.values


class CreatesByCas(Store):
    def cas(self, key: str, expect: Any, value: Any) -> None:
        self.values.setdefault(key, expect)
        super().cas(key, expect, value)


def storing(change: Any) -> Store:
    """Return a store that keeps `change(value)` in place of each value that is put."""

    class Changing(Store):
        def put(self, key: str, value: Any) -> None:
            super().put(key, change(value))

    return Changing()


def complete(store: Store, op: Op) -> Op:
    try:
        return RegisterClient(store).invoke(op)
    except Exception as error:
        return completion_of_error(op, error, only_reads=op.f == "read")


def run(
    store: Store,
    workload: Workload[Any] = REGISTER,
    accepted: Collection[Unusual] = ALL,
    *,
    seed: int = 0,
    ops: int = 160,
) -> list[Op]:
    """Return a history with a restart in the middle, which no client notices."""

    def system(op: Op) -> tuple[Op, int]:
        if op.process == NEMESIS:
            store.restart()
            return op, 0
        return complete(store, op), 0

    options = workload.options()
    main = workload.generator(options, 10)
    assert isinstance(main, exposing.Exposing)
    clients = gen.clients(gen.stagger(0.01, gen.limit(ops, main.sending(accepted))))
    faults = gen.nemesis([gen.sleep(ops * 0.005), gen.template("restart")])
    history = simulate(gen.any_of(clients, faults), clients=10, system=system, seed=seed)
    for key in sorted({op.key for op in history if op.key}):
        read = Op(type=OpType.INVOKE, process=1000, f="read", key=key)
        history += [read, complete(store, read)]
    return history


def judge(history: list[Op], workload: Workload[Any] = REGISTER) -> Verdict:
    checker = workload.checker(workload.options())
    return checker.check(History(history), Evidence()).verdict


@pytest.mark.parametrize("workload", [REGISTER, READ_WRITE], ids=lambda workload: workload.name)
def test_the_loss_of_the_last_write_before_a_restart_is_always_found(
    workload: Workload[Any],
) -> None:
    for seed in range(6):
        history = run(LosesTail(), workload, (), seed=seed, ops=60)
        assert judge(history, workload) is Verdict.INVALID, seed


@pytest.mark.parametrize(
    "store",
    [
        Undead(),
        CreatesByCas(),
        storing(lambda value: None if value == 0 else value),
        storing(lambda value: value[:4096] if isinstance(value, str) else value),
        storing(
            lambda value: (
                value.encode("ascii", "replace").decode()
                if value == TEXTS[Unusual.NON_ASCII_TEXT]
                else value
            )
        ),
    ],
    ids=["undead", "creates-by-cas", "drops-zero", "cuts-texts", "ascii-only"],
)
def test_a_flaw_that_only_unusual_operations_show_is_found(store: Store) -> None:
    assert judge(run(store)) is Verdict.INVALID


def test_a_correct_store_is_valid_as_a_whole_and_event_by_event() -> None:
    history = run(Store(), ops=300)
    assert any(op.f == "delete" for op in history)
    assert judge(history) is Verdict.VALID
    stream = stream_of(REGISTER.checker(REGISTER.options()))
    for op in history:
        stream.see(op)


def test_the_keys_in_use_are_written_again_after_a_fault() -> None:
    history = run(Store())
    fault = next(op.index for op in history if op.process == NEMESIS)
    assert {"k0", "k1"} <= {op.key for op in history[fault:] if op.f == "write"}


def test_a_long_run_gets_few_spare_keys() -> None:
    main = REGISTER.generator(REGISTER.options(), 10)
    assert isinstance(main, exposing.Exposing)
    used_up = exposing.Exposing(main.keys, main.accepted, main.scripts, spare_left=0)
    history = simulate(gen.clients(gen.limit(600, used_up)), clients=10)
    assert len({op.key for op in history}) <= 7


def test_an_outage_uses_up_no_spare_keys() -> None:
    store = Store(IndefiniteError("timeout"))
    source = gen.clients(gen.limit(600, READ_WRITE.generator(READ_WRITE.options(), 10)))
    history = simulate(source, clients=10, system=lambda op: (complete(store, op), MS))
    assert len({op.key for op in history}) < 30


def probed(store: Store) -> frozenset[Unusual] | None:
    dialogue = probe(ALL)
    op = next(dialogue)
    try:
        while True:
            op = dialogue.send(complete(store, op))
    except StopIteration as end:
        result: frozenset[Unusual] | None = end.value
        return result


def short(value: Any) -> Any:
    if len(str(value)) > 255:
        raise DefiniteError("too-long")
    return value


@pytest.mark.parametrize(
    ("store", "accepted"),
    [
        (Store(), ALL),
        (storing(int), NO_TEXTS),
        (storing(lambda value: value + 0), NO_TEXTS),
        (storing(short), ALL - {Unusual.LONG_TEXT, Unusual.VERY_LONG_TEXT, *LARGE_TEXTS}),
        (storing(lambda value: None if value == "" else value), ALL - {Unusual.EMPTY_TEXT}),
        (storing(lambda value: value[:255] if isinstance(value, str) else value), ALL),
    ],
    ids=["json", "converts", "raises", "refuses-long", "empty-is-absent", "cuts"],
)
def test_the_probe_accepts_what_is_answered(store: Store, accepted: frozenset[Unusual]) -> None:
    assert probed(store) == accepted


def test_the_probe_says_nothing_about_a_node_that_takes_no_number() -> None:
    assert probed(Store(DefiniteError("not-leader"))) is None
