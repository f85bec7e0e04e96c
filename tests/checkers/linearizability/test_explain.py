"""An invalid verdict explains itself, and every statement of the explanation is true."""

import random
import re
from collections.abc import Iterator
from types import SimpleNamespace
from typing import Any

import pytest
from tests.checkers.generate import (
    as_history,
    messy,
    messy_of,
    mutated,
    simulated,
    with_stale_read,
)
from tests.checkers.oracle import INITIAL, Act, is_linearizable_wgl, is_possible

from labrys.checkers.budget import Budget
from labrys.checkers.checker import Evidence, Limits
from labrys.checkers.history import History, decode_op, encode_op
from labrys.checkers.linearizability import kernel
from labrys.checkers.linearizability.checker import Linearizable
from labrys.checkers.linearizability.counterexample import minimal_core
from labrys.checkers.linearizability.decide import decide
from labrys.checkers.linearizability.explain import explain
from labrys.checkers.linearizability.object_history import Subject, subjects
from labrys.checkers.linearizability.prefix import order
from labrys.checkers.linearizability.search import DeadEnd, Stuck, Survived
from labrys.checkers.models import CasRegister, Illegal, Kv, Model, Mutex
from labrys.checkers.op import Op, OpType
from labrys.checkers.verdict import Finding, Verdict

_MODELS: dict[str, Model] = {"register": CasRegister(), "kv": Kv(), "mutex": Mutex()}


def subject_of(acts: list[Act], family: str = "register") -> Subject:
    (subject,) = subjects(_MODELS[family], {"k7": list(as_history(acts).operations)})
    return subject


def failed(acts: list[Act], family: str = "register") -> tuple[Subject, Stuck] | None:
    subject = subject_of(acts, family)
    budget = Budget(Limits())
    outcome = decide(subject.search(budget), budget)
    return (subject, outcome) if isinstance(outcome, Stuck) else None


def explained(acts: list[Act], family: str = "register") -> Finding:
    failure = failed(acts, family)
    assert failure is not None
    return explain(*failure, Budget(Limits()))


def broken(seed: int) -> tuple[list[Act], str]:
    """A random history that is wrong as often as not."""
    rng = random.Random(f"broken {seed}")
    family = rng.choice(["register", "register", "kv", "mutex"])
    if rng.random() < 0.5:
        return messy(rng, family), family
    values = rng.randint(2, 5)
    acts = simulated(rng, 40, 5, values=values, crash_rate=0.1, mix=(1, 1, 2))
    return mutated(rng, acts, values), "register"


def test_prefix_is_a_real_order_of_all_that_returned_before_the_failure() -> None:
    seen = 0
    for seed in range(1500):
        acts, family = broken(seed)
        failure = failed(acts, family)
        if failure is None:
            continue
        subject, stuck = failure
        steps = subject.steps
        for end in stuck.dead_ends:
            prefix, leaves = order(_MODELS[family], steps, end, stuck.event)
            state = _MODELS[family].initial
            for place, number in enumerate(prefix):
                after = _MODELS[family].step(state, steps[number].action)
                assert not isinstance(after, Illegal), f"seed {seed}: {after}"
                state = after
                for later in prefix[place + 1 :]:
                    ret = steps[later].ret
                    assert ret is None or ret > steps[number].call, f"seed {seed}: against time"
            assert state == leaves
            returned = {n for n, s in enumerate(steps) if s.ret is not None and s.ret < stuck.event}
            assert returned <= set(prefix), f"seed {seed}: left out {returned - set(prefix)}"
            assert len(prefix) == len(set(prefix))
            assert stuck.step not in prefix
        seen += 1
    assert seen > 300


def test_valid_verdict_has_a_witness_that_replays() -> None:
    seen = 0
    for seed in range(1000):
        acts, family = broken(seed)
        model = _MODELS[family]
        subject, budget = subject_of(acts, family), Budget(Limits())
        steps = subject.steps
        outcome = decide(subject.search(budget), budget)
        if not isinstance(outcome, Survived):
            continue
        end = max([0, *(act.ret or 0 for act in acts)]) + 1
        state = model.initial
        witness, _ = order(model, steps, DeadEnd(None, outcome.path, ()), end)
        for number in witness:
            state = model.step(state, steps[number].action)
            assert not isinstance(state, Illegal), f"seed {seed}: {state}"
        assert {n for n, step in enumerate(steps) if step.ret is not None} <= set(witness)
        seen += 1
    assert seen > 200


def test_core_is_a_contradiction_whatever_else_happened() -> None:
    seen = 0
    for seed in range(400):
        acts, family = broken(seed)
        failure = failed(acts, family)
        if failure is None or family != "register":
            continue
        subject, stuck = failure
        core = minimal_core(subject, stuck, Budget(Limits()))
        calls = {subject.steps[number].call for number in core.numbers}
        weaker = [
            act if act.call in calls else act._replace(ret=None)
            for act in acts
            if act.call in calls
            or (act.f != "read" and (core.start is None or (act.ret or 10**9) >= core.start))
        ]
        anything = [None] if core.start is None else [None, -1, *range(6)]
        for initial in anything:
            assert not is_linearizable_wgl(initial, weaker), f"seed {seed}, from {initial}"
        seen += 1
    assert seen > 80


def cores(family: str, *, distinct: bool) -> Iterator[tuple[str, list[Act], set[int]]]:
    """Wrong histories, each with the calls that its finding says are a contradiction alone."""
    for seed in range(300):
        acts = messy_of(random.Random(f"core {seed}"), family, distinct=distinct)
        for finding in Linearizable(family).check(as_history(acts), Evidence()).findings:
            yield f"seed {seed}: {finding.message}", acts, set(finding.data["core"])


def others_in_doubt(acts: list[Act], core: set[int]) -> list[Act]:
    """Only `core` certainly happened: others may have, at any time after their call."""
    return [
        act if act.call in core else act._replace(ret=None)
        for act in acts
        if act.call in core or act.f not in ("read", "contains")
    ]


@pytest.mark.nightly_cases("True")
@pytest.mark.parametrize("distinct", [True, False])
@pytest.mark.parametrize("family", [*INITIAL])
def test_core_of_any_model_is_wrong_alone(family: str, distinct: bool) -> None:
    seen = 0
    for told, acts, core in cores(family, distinct=distinct):
        assert core, told
        assert not is_possible(family, [act for act in acts if act.call in core]), told
        seen += 1
    assert seen > 100


@pytest.mark.parametrize(
    ("family", "distinct"),
    [
        ("counter", False),
        ("set", False),
        ("append", False),
        ("txn", False),
        ("multi-register", False),
        ("fifo-queue", True),
        ("unordered-queue", True),
        ("stack", True),
    ],
)
def test_core_of_any_model_needs_no_other_operation(family: str, distinct: bool) -> None:
    for told, acts, core in cores(family, distinct=distinct):
        assert not is_possible(family, others_in_doubt(acts, core)), told


def test_core_of_a_counter_has_no_operation_too_many() -> None:
    for told, acts, core in cores("counter", distinct=False):
        for one in core:
            assert is_possible("counter", others_in_doubt(acts, core - {one})), f"{one}? {told}"


@pytest.mark.parametrize(
    ("model", "change", "before", "after", "core"),
    [
        ("counter", "add", 24, 23, [50, 52]),
        ("append", "append", [*range(24)], [*range(23)], [46, 50, 52]),
        ("set", "add", [*range(24)], [*range(1, 24)], [0, 50, 52]),
    ],
)
def test_reads_that_prove_a_loss_are_pasted_with_what_they_read(
    model: str, change: str, before: Any, after: Any, core: list[int]
) -> None:
    changes = [
        Act(change, 1 if model == "counter" else place, 2 * place, 2 * place + 1)
        for place in range(24)
    ]
    history = as_history([*changes, Act("read", before, 50, 51), Act("read", after, 52, 53)])
    (finding,) = Linearizable(model).check(history, Evidence()).findings
    assert finding.data["core"] == core
    pasted = History(map(decode_op, as_pasted(history, finding.data["alone"]).splitlines()))
    (again,) = Linearizable(model).check(pasted, Evidence()).findings
    assert again.message.splitlines()[0] == finding.message.splitlines()[0]


def test_core_of_a_stale_read_is_a_handful_of_operations() -> None:
    sizes = []
    for seed in range(20):
        acts = with_stale_read(simulated(random.Random(seed), 200, 10, crash_rate=0.1), 10)
        assert acts is not None
        failure = failed(acts)
        assert failure is not None
        sizes.append(len(minimal_core(*failure, Budget(Limits())).numbers))
    assert max(sizes) <= 5, sizes


def test_mistake_of_the_kernel_makes_no_other_core(monkeypatch: pytest.MonkeyPatch) -> None:
    def stuck(of_class: list[int], *_: object) -> Any:
        return (0, []) if of_class else []

    sizes = []
    for seed in range(100):
        acts, family = broken(seed)
        failure = failed(acts, family)
        if failure is None:
            continue
        found = [minimal_core(*failure, Budget(Limits()))]
        for native in (None, SimpleNamespace(find_order=stuck)):
            with monkeypatch.context() as other:
                other.setattr(kernel, "native", native)
                found.append(minimal_core(*failure, Budget(Limits())))
        assert found[0] == found[1] == found[2], f"seed {seed}"
        sizes.append(len(found[0].numbers))
    assert len(sizes) > 20
    assert max(sizes) > 3


def test_every_way_replays_and_every_candidate_is_told_truly() -> None:
    seen = several = legal = 0
    for seed in range(800):
        acts, family = broken(seed)
        failure = failed(acts, family)
        if failure is None:
            continue
        subject, _ = failure
        steps, model = subject.steps, subject.model
        data = explained(acts, family).data
        number_of = {call: number for number, call in enumerate(steps.call)}
        several += bool(data["others"])
        for way in (data, *data["others"]):
            assert len(way["next"]) == len(way["states"])
            prefix = [number_of[call] for call in way["prefix"]]
            first = len(prefix) + 1 - len(way["states"])
            exact = [model.initial]
            for number in prefix:
                after = model.step(exact[-1], steps.action(number))
                assert not isinstance(after, Illegal)
                exact.append(after)
            assert way["states"] == [model.shown(state) for state in exact[first:]]
            for place, candidates in enumerate(way["next"], first):
                rest = set(range(len(steps))) - set(prefix[:place])
                must_be_first = min(steps.ret[number] for number in rest)
                for candidate in candidates:
                    number = number_of[candidate["op"]]
                    assert number in rest, f"seed {seed}: {candidate} is placed already"
                    assert steps.call[number] < must_be_first, f"seed {seed}: against time"
                    after = model.step(exact[place], steps.action(number))
                    assert isinstance(after, Illegal) is ("reason" in candidate)
                    if not isinstance(after, Illegal):
                        assert candidate["leaves"] == model.shown(after)
                        legal += 1
                if place < len(prefix) and len(candidates) < 12:
                    told = {subject.steps.of_class[number_of[one["op"]]] for one in candidates}
                    assert steps.of_class[prefix[place]] in told, f"seed {seed}: the way itself"
        seen += 1
    assert seen > 150
    assert several > 20
    assert legal > 1000


def test_window_tells_the_state_it_began_with_and_who_set_it() -> None:
    acts = [
        Act("write", 4, 0, 1), Act("read", 4, 2, 3), Act("write", 5, 4, 5),
        Act("read", 5, 6, 7), Act("read", 4, 8, 9),
    ]  # fmt: skip
    data = explained(acts).data
    assert (data["core"], data["window"]) == ([6, 8], [6, 9])
    assert data["origin"] == {"state": "5", "op": 4}
    assert explained([Act("read", 3, 0, 1)]).data["origin"] == {"state": "null", "initial": True}


def as_pasted(history: History, calls: list[int]) -> str:
    """The events of some operations as lines of a history file."""
    chosen = [operation for operation in history.operations if operation.call in set(calls)]
    ops = [op for one in chosen for op in (one.invoke, one.completion) if op is not None]
    ops.sort(key=lambda op: op.index)
    return "".join(f"{encode_op(op).decode()}\n" for op in ops)


def test_what_is_wrong_alone_is_invalid_when_pasted() -> None:
    seen = 0
    models = {"register": "cas-register", "kv": "kv", "mutex": "mutex"}
    for seed in range(800):
        acts, family = broken(seed)
        if failed(acts, family) is None:
            continue
        data = explained(acts, family).data
        assert set(data["core"]) <= set(data["alone"]), f"seed {seed}"
        text = as_pasted(as_history(acts), data["alone"])
        pasted = History(map(decode_op, text.splitlines()))
        result = Linearizable(models[family]).check(pasted, Evidence())
        assert result.verdict is Verdict.INVALID, f"seed {seed}: {text}"
        seen += 1
    assert seen > 150


def test_stale_read_is_pasted_with_the_write_of_what_it_read() -> None:
    acts = [
        Act("write", 1, 0, 1),
        Act("write", 2, 2, 3),
        Act("read", 2, 4, 5),
        Act("read", 1, 6, 7),
    ]
    data = explained(acts).data
    assert data["core"] == [4, 6]
    assert data["alone"] == [0, 2, 4, 6]


def test_long_states_are_cut_where_there_are_many() -> None:
    long = "x" * 1000
    data = explained([Act("write", long, 0, 1), Act("read", 5, 2, 3)]).data
    assert data["state"] == long
    assert [len(state) for state in data["states"]] == [4, 200]
    assert len(data["next"][0][0]["leaves"]) == 100


def test_cas_is_pasted_with_the_write_of_what_it_found() -> None:
    acts = [
        Act("write", 1, 0, 1), Act("write", 8, 2, 3), Act("cas", [8, 10], 4, 5),
        Act("read", 10, 6, 7), Act("read", 1, 8, 9),
    ]  # fmt: skip
    assert explained(acts).data["alone"] == [0, 2, 4, 6, 8]


def test_value_that_comes_from_the_future_is_named_with_its_writer() -> None:
    finding = explained([Act("write", 4, 0, 1), Act("read", 5, 2, 3), Act("write", 5, 1304, 1305)])
    assert finding.key == "k7"
    assert finding.data["rejected"] == [
        {
            "op": 2,
            "reason": "the register holds 4; 5 was first written by op 1304, invoked at 0.001 s",
        }
    ]
    assert finding.message.splitlines()[:3] == [
        "Read too early: process 1 read 5 at 0.000003000 s, before process 2 began to write it "
        "at 0.001 s.",
        'key "k7" is not linearizable. After 1 operation the state is 4. The next one is '
        "impossible:",
        "  op 2, process 1: read() returned 5 at 0.000003000 s: "
        f"{finding.data['rejected'][0]['reason']}",
    ]


def test_value_that_was_replaced_is_named_with_what_replaced_it() -> None:
    finding = explained([Act("write", 1, 0, 1), Act("cas", [1, 2], 2, 3), Act("read", 1, 4, 5)])
    (rejected,) = finding.data["rejected"]
    assert rejected["reason"] == (
        "the register holds 2; 1 was written by op 0 and replaced by op 2 (cas 1 -> 2)"
    )
    assert finding.data["prefix"] == [0, 2]
    assert finding.data["state"] == 2
    assert finding.data["window"] == [2, 5]


def test_value_that_nobody_wrote_is_said_to_be_so() -> None:
    finding = explained([Act("write", 1, 0, 1), Act("read", "x", 2, 3)])
    (rejected,) = finding.data["rejected"]
    assert rejected["reason"] == 'the register holds 1; "x" was never written'
    assert finding.data["core"] == [2]


def test_values_are_shown_as_json() -> None:
    finding = explained([Act("write", {"b": None, "a": True}, 0, 1), Act("read", "</td>", 2, 3)])
    assert 'the register holds {"a":true,"b":null}' in finding.message
    assert finding.data["state"] == {"a": True, "b": None}


@pytest.mark.parametrize("family", ["kv", "mutex"])
def test_other_models_are_explained_too(family: str) -> None:
    told = 0
    for seed in range(200):
        acts = messy(random.Random(f"told {seed}"), family)
        failure = failed(acts, family)
        if failure is not None:
            finding = explained(acts, family)
            lines = finding.message.partition("\nThe values that were read")[0].splitlines()
            heading = lines[-len(finding.data["core"]) - 1]
            assert "contradict each other" in heading or "impossible by itself" in heading
            told += 1
    assert told > 50


@pytest.mark.parametrize(
    ("model", "change", "value", "read", "answer"),
    [
        ("register", "write", 1, "read", 1),
        ("kv", "append", "a", "get", "a"),
        ("set", "add", 1, "read", [1]),
        ("fifo-queue", "enqueue", 1, "dequeue", 1),
    ],
)
def test_a_failed_write_that_took_effect_is_part_of_the_proof(model, change, value, read, answer):
    ops = [Op(kind, 0, change, value=value) for kind in (OpType.INVOKE, OpType.FAIL)]
    ops += [Op(OpType.INVOKE, 1, read), Op(OpType.OK, 1, read, value=answer)]
    (finding,) = Linearizable(model).check(History(ops), Evidence()).findings
    assert finding.headline.startswith(f"Failed {change} took effect")
    assert not re.search("never written|by itself", finding.message)
    assert f"op 0, process 0: {change}(" in finding.message
    assert finding.data["alone"] == [0, 2]
