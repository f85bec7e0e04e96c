"""The main phase varies its objects and arguments, and lets a script steer it."""

import random
import subprocess
import sys
from collections import Counter, defaultdict

import pytest
from hypothesis import strategies as st
from msgspec.structs import replace
from tests.workloads.promises.in_memory import Run

from labrys.checkers.promises.promise import PromiseError
from labrys.system import DefiniteError, OpType, Workload, creates, invariant, operation
from labrys.workloads.generator.context import context
from labrys.workloads.promises.early_values import EarlyValues


class Boxes:
    def __init__(self):
        self.items = defaultdict(list)

    @creates
    def unpack(self, key):
        self.items[key] = []

    @operation(grams=range(-5, 10**9))
    def add(self, key, grams):
        self.items[key].append(grams)

    @operation
    def seal(self, key):
        raise DefiniteError("never")

    @invariant
    def is_list(self, key):
        assert isinstance(self.items[key], list)


BOXES = Workload.of(Boxes)


def calls(run, f=None):
    return [op for op in run.ops if op.type is OpType.INVOKE and f in (None, op.f)]


@pytest.mark.parametrize("seed", range(5))
def test_the_ends_of_a_range_and_zero_come_early_and_only_once(seed):
    grams = [op.value["grams"] for op in calls(Run(BOXES, Boxes(), seed=seed).main(300), "add")]
    assert {-5, 0, 10**9 - 1} <= {*grams[:20]}
    assert len({*grams}) == len(grams)


def test_objects_get_all_some_or_none_of_the_operations():
    by_key = defaultdict(set)
    for op in calls(Run(BOXES, Boxes()).main(1500)):
        by_key[op.key] |= {op.f} & {"add", "seal"}
    subsets = Counter(map(frozenset, by_key.values()))
    assert len(subsets) == 4
    assert min(subsets.values()) >= 3


@pytest.mark.parametrize("seed", range(4))
def test_one_object_grows_with_the_operation_that_the_service_accepts(seed):
    sizes = {}
    for grow_to in (0, 200):
        Run(BOXES, boxes := Boxes(), seed=seed, clients=2, grow_to=grow_to).main(700)
        sizes[grow_to] = max(map(len, boxes.items.values()))
    assert sizes[0] < 100
    assert sizes[200] >= 200


def test_a_check_reads_what_was_written_and_new_objects_follow():
    planner, ctx = BOXES.main_phase(BOXES.options()), context(1, random.Random(1))

    def call():
        op = planner.next(ctx)
        planner.ended(replace(op, type=OpType.OK, value={"returned": None}))
        return op.f, op.key

    used = {call()[1] for _ in range(6)}
    planner.check()
    assert planner.is_checking
    assert {call() for _ in used} == {("is_list", key) for key in used}
    assert not planner.is_checking
    assert not planner.lacks_objects
    planner.renew()
    assert planner.lacks_objects


def named(strategy):
    class Names(Boxes):
        @operation(grams=strategy)
        def add(self, key, grams):
            self.items[key].append(grams)

    return Names


def test_a_strategy_gives_only_its_own_values_and_the_simplest_first():
    client = named(st.text(alphabet="aé\n", max_size=3) | st.none())
    runs = [Run(Workload.of(client), client(), seed=seed).main(150) for seed in (1, 1, 2)]
    first, same, other = ([op.value["grams"] for op in calls(run, "add")] for run in runs)
    assert first == same != other
    assert first[0] == ""
    assert len({*first}) > 10
    assert all(each is None or ({*each} <= {*"aé\n"} and len(each) <= 3) for each in first)


@pytest.mark.parametrize(
    ("strategy", "said"), [(st.binary(), "must be JSON"), (st.nothing(), "gives no values")]
)
def test_a_strategy_without_usable_values_is_a_mistake(strategy, said):
    with pytest.raises(PromiseError, match=f"add: grams: .*{said}"):
        named(strategy)


@pytest.mark.integration
def test_examples_depend_on_no_other_module_and_leave_no_file(tmp_path):
    (tmp_path / "constants.py").write_text("WORDS = ['magic', 'spell'], [1234567, 7654321]")
    code = (
        "from hypothesis import strategies as st\n"
        "from labrys.workloads.promises.examples import Examples\n"
        "print(ascii(Examples('x', st.lists(st.integers() | st.text()), bool).batch(3)))"
    )
    printed = [
        subprocess.check_output([sys.executable, "-B", "-c", first + code], cwd=tmp_path)
        for first in ("", "import constants\n")
    ]
    assert printed[0] == printed[1]
    assert [path.name for path in tmp_path.iterdir()] == ["constants.py"]


@pytest.mark.parametrize("values", [range(1, 101), range(10**9)], ids=["short", "long"])
def test_an_extreme_episode_sends_the_ends_of_a_range_and_repeats_none_of_a_long_one(values):
    early, rng = EarlyValues({}), random.Random(1)
    mark = Workload.of(named(values)).marks["add"]
    sent = [early.extreme(mark, rng)["grams"] for _ in range(20)]
    if len(values) <= 100:
        assert {*sent} == {1, 100}
    else:
        assert len({*sent} & {*values[1:21], *values[-21:-1]}) == 20


@pytest.mark.parametrize("is_long_poll", [False, True])
def test_an_unanswered_call_is_repeated_unless_it_waited_even_without_a_fault(is_long_poll):
    planner, ctx = BOXES.main_phase(BOXES.options()), context(1, random.Random(1))

    def call(silent=None):
        op = planner.next(ctx)
        outcome = OpType.INFO if op.f == silent else OpType.OK
        planner.ended(replace(op, type=outcome, value={"returned": None}))
        return op.f, op.key

    while call("add" * is_long_poll)[0] != "add":
        pass
    planner.begin_episode(is_extreme=False)
    while (interrupted := call("add"))[0] != "add":
        pass
    assert planner.has_unanswered != is_long_poll
    planner.retry()
    assert is_long_poll or call() == interrupted
    assert not planner.has_unanswered
