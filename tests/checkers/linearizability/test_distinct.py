"""Checks without a search: registers against an oracle, and planted violations of each kind."""

import random

import pytest
from tests.checkers.distinct_histories import distinct_register
from tests.checkers.generate import as_history
from tests.checkers.oracle import Act, is_linearizable_wgl

from labrys.checkers.checker import Evidence
from labrys.checkers.linearizability.checker import Linearizable as Linearizability
from labrys.checkers.linearizability.distinct import (
    bag,
    counter,
    fifo,
    owned_mutex,
    register,
    strings,
    whole_reads,
)
from labrys.checkers.linearizability.distinct import stack as stacks
from labrys.checkers.linearizability.distinct.outcome import (
    Linearizable,
    NotApplicable,
    Outcome,
    Violation,
)
from labrys.checkers.models.registers import Kv


def test_register_agrees_with_wing_gong_lowe(histories: range) -> None:
    verdicts = []
    for seed in histories:
        acts = distinct_register(random.Random(f"register {seed}"))
        outcome = register.check(as_history(acts).operations)
        assert not isinstance(outcome, NotApplicable)
        expected = is_linearizable_wgl(None, acts)
        assert isinstance(outcome, Linearizable) is expected, f"seed {seed}: {acts}: {outcome}"
        if isinstance(outcome, Violation):
            assert outcome.ops
            assert set(outcome.ops) <= {act.call for act in acts}
        verdicts.append(expected)
    assert 0.2 < sum(verdicts) / len(verdicts) < 0.8


@pytest.mark.parametrize(
    ("acts", "words"),
    [
        ([("write", 1, 0, 1), ("write", 2, 2, 3), ("read", 1, 4, 5)], "the register held 1"),
        ([("read", 5, 0, 1), ("write", 5, 2, 3)], "op 0 saw 5 and ended before op 2 began"),
        ([("write", 1, 0, 1), ("read", 7, 2, 3)], "op 2 found 7, which was never written"),
        (
            [("write", 1, 0, 1), ("cas", [1, 2], 2, 4), ("cas", [1, 3], 3, 5)],
            "op 2 and op 3 both replaced 1",
        ),
    ],
)
def test_register_names_the_operations_that_contradict(
    acts: list[tuple[str, object, int, int]], words: str
) -> None:
    outcome = register.check(as_history([Act(*act) for act in acts]).operations)
    assert isinstance(outcome, Violation)
    assert words in outcome.message


def test_register_says_when_it_does_not_apply_even_if_something_looks_wrong() -> None:
    twice = [Act("write", 1, 0, 1), Act("cas", [1, 2], 2, 3), Act("cas", [1, 3], 4, 5)]
    assert isinstance(register.check(as_history(twice).operations), Violation)
    twice.append(Act("write", 1, 6, 7))
    assert isinstance(register.check(as_history(twice).operations), NotApplicable)


def test_register_whose_first_value_is_written_again_is_left_to_the_search() -> None:
    acts = [Act("cas", [0, 2], 0, 4), Act("cas", [0, 1], 1, 6), Act("write", 0, 2, 5)]
    operations = as_history(acts).operations
    assert isinstance(register.check(operations, 0), NotApplicable)
    assert isinstance(register.check(operations[:2], 0), Violation)


def test_one_true_and_one_point_zero_are_three_values() -> None:
    for written, read in ((1, True), (1, 1.0), (1.0, 1), ("1", 1)):
        acts = [Act("write", written, 0, 1), Act("read", read, 2, 3)]
        assert isinstance(register.check(as_history(acts).operations), Violation)


def queue(*acts: tuple[str, object, int, int | None]) -> Outcome:
    return fifo.check(as_history([Act(*act) for act in acts]).operations)


def test_queue_out_of_order_lost_and_falsely_empty() -> None:
    both = (("enqueue", 1, 0, 1), ("enqueue", 2, 2, 3))
    swapped = queue(*both, ("dequeue", 2, 4, 5), ("dequeue", 1, 6, 7))
    assert isinstance(swapped, Violation)
    assert swapped.ops == (0, 2, 4, 6)
    lost = queue(*both, ("dequeue", 2, 4, 5))
    assert isinstance(lost, Violation)
    assert "was never dequeued" in lost.message
    empty = queue(*both, ("dequeue", None, 4, 5))
    assert isinstance(empty, Violation)
    assert empty.message.startswith(
        "Falsely empty: process 2 read nothing at 0.000005000 s, though "
    )


def test_queue_is_falsely_empty_because_of_what_was_inside_at_that_time() -> None:
    """One value after the other, without a gap; only the last two were there during the dequeue."""
    acts = [Act("enqueue", 1, 0, 1), Act("dequeue", None, 34, 39)]
    for value in range(1, 8):
        begun = 5 * value
        acts.append(Act("enqueue", value + 1, begun, begun + 1))
        acts.append(Act("dequeue", value, begun + 2, begun + 3))
    empty = fifo.check(as_history(acts).operations)
    assert isinstance(empty, Violation)
    assert empty.ops == (30, 34, 35)


def test_queue_near_misses_are_accepted() -> None:
    overlapping = (("enqueue", 1, 0, 2), ("enqueue", 2, 1, 3))
    assert queue(*overlapping, ("dequeue", 2, 4, 5), ("dequeue", 1, 6, 7)) == Linearizable()
    both = (("enqueue", 1, 0, 1), ("enqueue", 2, 2, 3))
    assert queue(*both, ("dequeue", None, 4, None), ("dequeue", 2, 5, 6)) == Linearizable()


def stack(*acts: tuple[str, object, int, int | None]) -> Outcome:
    return stacks.check(as_history([Act(*act) for act in acts]).operations)


def test_stack_first_in_first_out_is_told_by_its_four_operations() -> None:
    both = (("push", 1, 0, 1), ("push", 2, 2, 3))
    swapped = stack(*both, ("pop", 1, 4, 5), ("pop", 2, 6, 7))
    assert isinstance(swapped, Violation)
    assert swapped.ops == (0, 2, 4, 6)
    assert "it held 1 (op 0, popped by op 4), 2 (op 2, popped by op 6), and none of these" in (
        swapped.message
    )
    buried = stack(*both, ("pop", 1, 4, 5))
    assert isinstance(buried, Violation)
    assert "2 (op 2, never popped)" in buried.message


def test_stack_near_misses_are_accepted() -> None:
    both = (("push", 1, 0, 1), ("push", 2, 2, 3))
    assert stack(*both, ("pop", 2, 4, 5), ("pop", 1, 6, 7)) == Linearizable()
    assert stack(*both, ("pop", 1, 4, 7), ("pop", 2, 5, 6)) == Linearizable()
    assert stack(*both, ("pop", None, 4, None), ("pop", 1, 5, 6)) == Linearizable()


def test_stack_that_is_deep_takes_no_longer_than_a_shallow_one() -> None:
    """Two to the power of its depth would be the price of a search."""
    size = 20_000
    acts = [("push", value, 2 * value, 2 * value + 1) for value in range(size)]
    acts += [
        ("pop", value, 4 * size - 2 * value, 4 * size - 2 * value + 1) for value in range(size)
    ]
    assert stack(*acts) == Linearizable()
    one, two = acts[size + 5_000], acts[size + 5_001]
    acts[size + 5_000], acts[size + 5_001] = (*two[:2], *one[2:]), (*one[:2], *two[2:])
    violation = stack(*acts)
    assert isinstance(violation, Violation)
    assert len(violation.ops) == 4


def test_bag_is_found_empty_only_when_it_may_be() -> None:
    put, took = Act("enqueue", 1, 0, 1), Act("dequeue", 1, 4, 7)
    early = as_history([put, Act("dequeue", None, 2, 3), took]).operations
    assert isinstance(bag.check(early), Violation)
    later = as_history([put, Act("dequeue", None, 3, 5), took]).operations
    assert bag.check(later) == Linearizable()


def test_list_and_set_reads_that_lose_an_element() -> None:
    acts = [Act("append", 1, 0, 1), Act("append", 2, 2, 3), Act("read", [2], 4, 5)]
    outcome = whole_reads.check_list(as_history(acts).operations)
    assert isinstance(outcome, Violation)
    assert "Lost: 1, acknowledged to process 0" in outcome.message
    acts = [Act("add", 1, 0, 1), Act("read", [], 2, 3)]
    assert isinstance(whole_reads.check_set(as_history(acts).operations), Violation)
    assert whole_reads.check_set(as_history([acts[0]._replace(ret=9), acts[1]]).operations) == (
        Linearizable()
    )


def test_mutex_held_twice_and_counter_that_fell() -> None:
    held = [Act("acquire", None, 0, 1, 0), Act("acquire", None, 2, 3, 1)]
    assert isinstance(owned_mutex.check(as_history(held).operations), Violation)
    assert isinstance(
        owned_mutex.check(as_history([held[0], held[1]._replace(ret=None)]).operations),
        NotApplicable,
    )
    fell = [Act("add", 1, 0, 1), Act("read", 1, 2, 3), Act("read", 0, 4, 5)]
    outcome = counter.check(as_history(fell).operations)
    assert isinstance(outcome, Violation)
    assert outcome.ops[-1] == 4


def _joined_pieces(rng: random.Random, ending: str) -> list[Act]:
    """Reads, writes and appends of a store that now and then loses, repeats or serves old data."""
    states: list[str | None] = [None]
    running: list[tuple[str, str, int]] = []
    acts: list[Act] = []
    count, width = rng.randint(3, 14), rng.randint(1, 4)
    for event in range(2 * count):
        if len(running) < width and len(acts) + len(running) < count and rng.random() < 0.6:
            running.append(
                (rng.choice(["read", "append"] * 3 + ["write"]), f"{event}{ending}", event)
            )
        elif running:
            f, piece, call = running.pop(rng.randrange(len(running)))
            state = rng.choice(states) if rng.random() < 0.15 else states[-1]
            if f == "read":
                acts.append(Act(f, state, call, event))
                continue
            states.append(
                piece if f == "write" else (state or "") + piece * rng.choice([1] * 30 + [2])
            )
            acts.append(Act(f, piece, call, None if rng.random() < 0.1 else event))
    return acts + [Act(f, piece, call, None) for f, piece, call in running if f != "read"]


@pytest.mark.parametrize("ending", [";", ""], ids=["clear cuts", "one piece begins with another"])
def test_strings_agree_with_wing_gong_lowe(histories: range, ending: str) -> None:
    kinds = set()
    for seed in histories:
        acts = _joined_pieces(random.Random(f"strings {seed}"), ending)
        outcome = strings.check(as_history(acts).operations, None, Kv.functions, nil_any=False)
        if isinstance(outcome, NotApplicable):
            assert not ending, f"seed {seed}: {acts}: {outcome}"
            continue
        is_right = isinstance(outcome, Linearizable) is is_linearizable_wgl(None, acts)
        assert is_right, f"seed {seed}: {acts}: {outcome}"
        kinds.add(getattr(outcome, "kind", "valid"))
    assert kinds >= {"valid", "stale", "reads-disagree"}


@pytest.mark.parametrize(
    ("steps", "sentence"),
    [
        ("+a +b =ab =a", 'Stale read: process 3 read "a" at'),
        ("+a +b =a", 'Lost: "b", acknowledged to process 1'),
        ("+a +b =abb", "Duplicate: "),
        ("+a +b =ab =b", "Reads disagree about the order: "),
        ("+a +b =ba", "Against real time: "),
        ("+a =ab +b", "Read too early: "),
        ("+a =ac", 'Value that was never written: process 1 read "ac" at 0.000003000 s, with "c".'),
    ],
)
def test_strings_say_what_is_wrong(steps: str, sentence: str) -> None:
    acts = [
        Act("append" if step[0] == "+" else "read", step[1:], 2 * number, 2 * number + 1)
        for number, step in enumerate(steps.split())
    ]
    (finding,) = Linearizability("kv").check(as_history(acts), Evidence()).findings
    assert finding.message.startswith(sentence)
    assert "was never written" not in "".join(finding.details)
