"""What a plain model makes of given calls."""

import dataclasses
import itertools
import random
from collections import defaultdict
from decimal import Decimal

import pytest
from tests.workloads.promises import examples
from tests.workloads.promises.examples import CARDS, JOBS, PRODUCTS, Card, Cards
from tests.workloads.promises.in_memory import TIMEOUT, Refused, Run, check, history_of

from labrys.checkers.checker import Evidence, Limits, run_checker
from labrys.checkers.history import History
from labrys.checkers.op import OpType
from labrys.checkers.promises.results import as_json
from labrys.checkers.verdict import Verdict
from labrys.system import ANY, Workload, choose, containing, operation, query, unique

ADD = ("add", {"stock": 3}, 7)


def spend(amount, outcome):
    return "spend", {"amount": amount}, outcome


def place(quantity, order):
    outcome = order if order is TIMEOUT else {"id": order, "placed_at": 1.5}
    return "place", {"key": 7, "quantity": quantity}, outcome


def orders(*listed):
    return "orders", {"key": 7}, [*listed]


@pytest.mark.parametrize("name", examples.ALL)
def test_correct_service_is_valid_in_spite_of_timeouts(name):
    workload = examples.ALL[name]
    run = Run(workload, workload.marked(), timeouts=0.1).main(120).final()
    assert {result.verdict for result in run.results().values()} == {Verdict.VALID}


def test_queue_without_keys_is_decided_with_little_work_in_spite_of_timeouts():
    class OneQueue:
        items = ()

        @operation(item=unique())
        def push(self, item):
            self.items += (item,)

        @operation
        def pop(self):
            first, self.items = self.items[:1], self.items[1:]
            return first[0] if first else None

        @query
        def size(self):
            return len(self.items)

    workload = Workload.of(OneQueue, model=examples.Queue)
    run = Run(workload, OneQueue(), clients=1, timeouts=0.06).main(400)
    assert sum(each.is_info for each in run.history.operations) > 10
    evidence = Evidence(limits=Limits(moves=700_000))
    assert workload.checker(run.options).check(run.history, evidence).verdict is Verdict.VALID


def test_model_may_inherit_from_a_built_in_container():
    class Payments(list):
        def spend(self, amount):
            self.append(amount)
            return self.balance()

        def top_up(self, amount):
            return self.spend(-amount)

        def balance(self):
            return 100 - sum(self)

    workload = Workload.of(Cards, model=Payments)
    assert check(workload, spend(60, 40), spend(30, 10)).verdict is Verdict.VALID
    assert "The state is [60]." in check(workload, spend(60, 40), spend(30, 70)).findings[0].message


def test_finding_has_the_call_the_expectation_and_the_state():
    result = check(CARDS, spend(60, 40), spend(60, -20))
    headline, _, change = result.findings[0].message.splitlines()
    assert headline.startswith("k0: spend(amount=60) returned -20, but the model refuses it with ")
    assert "no-funds (examples.py:" in headline
    assert headline.endswith("The state is Card(left=40).")
    assert change == "  op 0: spend(amount=60) returned 40, leaving Card(left=40)"
    assert "no fault and no concurrent call" in result.hint


@pytest.mark.parametrize(
    ("calls", "verdict"),
    [
        ([spend(60, TIMEOUT), spend(30, 10)], Verdict.VALID),
        ([spend(60, TIMEOUT), spend(30, 70)], Verdict.VALID),
        ([spend(60, TIMEOUT), spend(30, 40)], Verdict.INVALID),
        ([spend(60, 40), spend(60, Refused("no-funds"))], Verdict.VALID),
        ([spend(30, 70), spend(60, Refused("no-funds"))], Verdict.INVALID),
        ([spend(30, 70), ("balance", {}, Refused("not-found"))], Verdict.INVALID),
    ],
)
def test_timeouts_and_refusals(calls, verdict):
    assert check(CARDS, *calls).verdict is verdict


def test_refusal_that_the_model_never_gives_points_to_transient():
    calls = spend(30, 70), spend(30, Refused("locked"))
    assert "transient=['locked']" in check(CARDS, *calls).hint
    assert (
        check(Workload.of(Cards, model=Card, transient=["locked"]), *calls).verdict is Verdict.VALID
    )


@pytest.mark.parametrize(
    ("calls", "verdict"),
    [
        ([place(1, 1), place(2, 2), orders([1, 1], [2, 2])], Verdict.VALID),
        ([place(1, TIMEOUT), place(2, 2), orders([1, 1], [2, 2])], Verdict.VALID),
        ([place(1, TIMEOUT), place(2, 2), orders([2, 2])], Verdict.VALID),
        ([place(1, TIMEOUT), orders([1, 2])], Verdict.INVALID),
        ([place(1, TIMEOUT), orders([5, 1]), orders([6, 1])], Verdict.INVALID),
        ([place(1, TIMEOUT), orders([5, 1]), place(1, 5)], Verdict.INVALID),
        ([place(1, "a"), ("cancel", {"order": "a"}, None), orders()], Verdict.VALID),
        ([place(1, "a"), ("cancel", {"order": "a"}, Refused("not-found"))], Verdict.INVALID),
    ],
)
def test_ids_that_the_server_generates(calls, verdict):
    assert check(PRODUCTS, ADD, *calls).verdict is verdict


def test_id_that_is_given_out_twice_is_named():
    assert (
        "the id 4 had already been issued" in check(PRODUCTS, ADD, place(1, 4), place(1, 4)).reason
    )


@pytest.mark.parametrize(
    ("rest", "verdict"),
    [
        ([("take", {}, 2), ("take", {}, 1)], Verdict.VALID),
        ([("take", {}, 2), ("take", {}, 2)], Verdict.INVALID),
        ([("take", {}, TIMEOUT), ("backlog", {}, [1]), ("take", {}, 1)], Verdict.VALID),
        ([("take", {}, TIMEOUT), ("backlog", {}, [1]), ("take", {}, 2)], Verdict.INVALID),
        ([("backlog", {}, [2, 1])], Verdict.VALID),
    ],
)
def test_choices_of_the_server(rest, verdict):
    submitted = [("submit", {"job": job}, None) for job in (1, 2)]
    assert check(JOBS, *submitted, *rest).verdict is verdict


def _is_linearizable(operations, state=(None, (), ())):
    """Try every order for a product, and every id from 1 to 9 for an order that timed out."""
    if all(each.is_info for each in operations):
        return True
    first_return = min(each.ret for each in operations if not each.is_info)
    return any(
        _is_linearizable([other for other in operations if other is not each], after)
        for each in operations
        if each.call < first_return
        for after in _next_states(state, each)
    )


def _next_states(state, operation):
    stock, placed, given = state
    arguments = operation.invoke.value
    result = operation.value["returned"] if operation.is_ok else None
    if operation.f == "add":
        return [(arguments["stock"], (), ())]
    if operation.f == "orders":
        return [state] * (result == [list(each) for each in sorted(placed)])
    if operation.f == "cancel":
        found = [each for each in placed if each[0] == arguments["order"]]
        if operation.is_fail or not found:
            return [state] * (operation.is_fail and not found)
        return [(stock + found[0][1], tuple({*placed} - {*found}), given)]
    quantity = arguments["quantity"]
    if operation.is_fail or quantity > stock:
        return [state] * (operation.is_fail and quantity > stock)
    ids = [result["id"]] if operation.is_ok else range(1, 10)
    return [
        (stock - quantity, (*placed, (n, quantity)), (*given, n)) for n in ids if n not in given
    ]


class _Unreliable(examples.Products):
    def place(self, key, quantity):
        product, luck = self.products[key - 1], self.rng.random()
        product["next"] -= luck < 0.1 and product["next"] > 1
        product["stock"] += 0.1 < luck < 0.2
        result = super().place(key, quantity)
        if luck > 0.9:
            product["orders"].popitem()
        return result


@pytest.mark.parametrize("seed", range(4))
def test_verdicts_agree_with_trying_every_order(seed):
    service = _Unreliable()
    service.rng = random.Random(seed)
    run = Run(PRODUCTS, service, seed=seed, clients=6, timeouts=0.15, ops_per_key=4).main(100)
    verdicts = set()
    for key, operations in run.history.operations_by_key().items():
        said = [
            each for each in operations if not each.is_fail or each.completion.error != "timeout"
        ]
        if not operations[0].is_ok or len(said) > 10:
            continue
        history = History([op for op in run.ops if op.key == key])
        verdict = run_checker(PRODUCTS.checker(run.options), history, Evidence()).verdict
        assert verdict is (Verdict.VALID if _is_linearizable(said) else Verdict.INVALID), key
        verdicts.add(verdict)
    assert verdicts == {Verdict.VALID, Verdict.INVALID}


class Plain:
    @operation(n=[1, 2])
    def add(self, key, n):
        return n

    @query
    def total(self, key):
        return 0


def test_state_may_have_aliases_lambdas_and_local_classes():
    @dataclasses.dataclass
    class Entry:
        count: int = 0

    class Sum:
        def __init__(self):
            self.entry = Entry()
            self.by_name = defaultdict(lambda: Entry(), only=self.entry)

        def add(self, n):
            self.by_name["only"].count += n
            return ANY

        @property
        def total(self):
            return self.entry.count

    workload = Workload.of(Plain, model=Sum)
    added = ("add", {"n": 2}, {"anything": True})
    assert check(workload, added, ("total", {}, 2)).verdict is Verdict.VALID
    assert check(workload, added, ("total", {}, 0)).verdict is Verdict.INVALID


def test_refused_call_is_undone_and_a_query_may_be_an_attribute():
    class Limited:
        def __init__(self):
            self.total = 0

        def add(self, n):
            self.total += n
            assert self.total <= 2
            return n

    calls = ("add", {"n": 1}, 1), ("add", {"n": 2}, Refused("full")), ("total", {}, 1)
    assert check(Workload.of(Plain, model=Limited), *calls).verdict is Verdict.VALID


def test_every_combination_of_choices_is_tried():
    class Dice:
        total = 0

        def add(self, n):
            self.total += choose(range(choose([1, 3])))
            return containing()

    workload = Workload.of(Plain, model=Dice)
    added = ("add", {"n": 1}, {})
    verdicts = [check(workload, added, added, ("total", {}, n)).verdict for n in range(6)]
    assert verdicts == [Verdict.VALID] * 5 + [Verdict.INVALID]


class _Returns:
    total = 0

    def add(self, n):
        return self.result


@pytest.mark.parametrize(
    ("expected", "response", "words"),
    [
        (None, 3, "returns nothing, but the client's add returns values such as 3"),
        ("3", 3, "return the same type in both"),
        ({"n": 3}, {"n": 3, "at": 1.5}, "does not return the field 'at'"),
    ],
)
def test_model_that_misreads_every_response_is_not_blamed_on_the_service(expected, response, words):
    model = type("Wrong", (_Returns,), {"result": property(lambda self: expected)})
    workload, wrong = Workload.of(Plain, model=model), ("add", {"n": 1}, response)
    result = check(workload, wrong, ("total", {}, 0))
    assert result.verdict is Verdict.ERROR
    assert result.summary.startswith("test_model.py:")
    assert words in result.summary
    # Once the service has shown that it can answer as the model does, it is the one that is wrong.
    assert check(workload, ("add", {"n": 1}, expected), wrong).verdict is Verdict.INVALID


def test_different_codes_for_one_refusal_are_a_mistake():
    result = check(CARDS, spend(60, 40), spend(60, Refused("poor")))
    assert result.verdict is Verdict.ERROR
    assert "use the same code in both" in result.summary


def test_crash_that_only_the_history_reaches_names_the_line():
    class Fragile(Card):
        def spend(self, amount):
            return super().spend(amount) // (amount != 7)

    workload = Workload.of(Cards, model=Fragile)
    result = check(workload, spend(7, 93))
    assert result.verdict is Verdict.ERROR
    line = Fragile.spend.__code__.co_firstlineno + 1
    assert result.summary.startswith(f"test_model.py:{line}: Fragile.spend(amount=7) raised Zero")


def test_model_that_is_unpredictable_only_in_the_history_is_a_mistake():
    numbers = itertools.count()

    class Drifting(Card):
        def spend(self, amount):
            return next(numbers) if amount == 7 else super().spend(amount)

    result = check(Workload.of(Cards, model=Drifting), spend(7, 93))
    assert result.verdict is Verdict.ERROR
    assert "behaved differently in two identical calls" in result.summary


@pytest.mark.parametrize("f", ["transfer", "add", "put", "acquire"])
@pytest.mark.parametrize("result", [False, {"ok": 1}])
def test_result_never_replaces_the_arguments(f, result):
    (operation,) = history_of((f, {"amount": 3}, result)).operations
    assert (operation.invoke.value, operation.completion.type) == ({"amount": 3}, OpType.OK)


def test_results_of_drivers_become_json():
    row = dataclasses.make_dataclass("Row", ["sum", "tags"])(Decimal("3.0"), {b"b", b"a"})
    assert as_json({1: (row, Decimal("0.5"))}) == {"1": [{"sum": 3, "tags": ["a", "b"]}, 0.5]}
    for wrong in (object(), float("nan")):
        with pytest.raises(TypeError, match="not a JSON value"):
            as_json([wrong])
