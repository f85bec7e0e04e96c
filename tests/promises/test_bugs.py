"""Each bug of the services is reported in the user's words, and the correct service passes.

The calls and faults are listed, so these runs are short and do not depend on what a seed draws.
"""

import re
from typing import Any, NamedTuple

import pytest
from benchmarks.services import SERVICES, bugs_of, promise_lines
from tests.promises.promise_runs import run_service

pytestmark = pytest.mark.integration


class Case(NamedTuple):
    operations: list[dict[str, Any]]
    faults: list[dict[str, Any]]
    sentence: str
    """The finding, in which `...` stands for any text."""


def call(at_s, worker, f, key="k", **arguments):
    return {"at_s": at_s, "worker": worker, "f": f, "key": key, "value": arguments}


def fault(at_s, kind, hold_s=0.05, target="n1"):
    return {"at_s": at_s, "hold_s": hold_s, "kind": kind, "options": {"targets": [target]}}


SPEND_TWICE = [call(0.1, 0, "spend", amount=60), call(0.105, 1, "spend", amount=60)]
ORDER = [call(0.01, 0, "add", stock=5), call(0.05, 0, "place", quantity=2, **{"as": 1})]
PAY = [call(0.01, 0, "register", balance=100), call(0.3, 0, "pay", amount=30)]
CASES = {
    ("cards", "lease"): Case(
        [call(0.01, 0, "issue"), *SPEND_TWICE],
        [fault(0.112, "pause", 0.7)],
        "k: never_overdrawn() failed on n1 ...: assert balance >= 0, where balance is -20",
    ),
    ("cards_model", "lease"): Case(
        [call(0.01, 0, "issue", value=100), *SPEND_TWICE],
        [fault(0.112, "pause", 0.7)],
        "k: spend(amount=60) returned -20 on n1 ..., but the model refuses it with no-funds "
        "(cards_model.py:...). The state is Card(left=40).",
    ),
    ("orders", "cancel"): Case(
        [call(0.01, 0, "create"), call(0.05, 0, "cancel")],
        [fault(0.1, "kill")],
        "k (id 'o1'): status() returned 'open' on n1 ..., but the model returns 'cancelled' "
        "(orders.py:...).",
    ),
    ("orders", "ids"): Case(
        [call(0.01, 0, "create"), call(0.6, 0, "create", key="other")],
        [fault(0.1, "kill")],
        "other: create() returned 'o1' on n1 ..., but that id already belongs to k",
    ),
    ("jobs", "twice"): Case(
        [call(0.01, 0, "submit")],
        [fault(0.042, "kill")],
        "at_most_once() failed on n1 ...: assert job['runs'] <= 1, where job['runs'] is 2",
    ),
    ("jobs", "lost"): Case(
        [call(0.01, 0, "submit")],
        [fault(0.022, "kill")],
        "is_done() still failed `assert job['runs'] >= 1, where job['runs'] is 0...after a long",
    ),
    ("names", "case"): Case(
        [
            call(0.01, 0, "register", name="Ada", email="first@example.com"),
            call(0.6, 0, "register", name="ada", email="second@example.com"),
        ],
        [fault(0.1, "kill")],
        "k: register(name='ada', email='second@example.com') returned ..., but the model refuses "
        "it with taken (names.py:...). "
        "The state is Directory(emails={'ada': 'first@example.com'}).",
    ),
    ("bank", "halves"): Case(
        [call(0.01, 0, "open_accounts"), call(0.1, 0, "transfer", source=0, target=1, amount=30)],
        [fault(0.103, "kill")],
        "k: nothing_is_lost() failed on n1 ...: assert sum(balances) == 300, where sum(balances) "
        "is 270 and balances is [70, 100, 100]",
    ),
    ("stock", "race"): Case(
        [*ORDER, *(call(0.1, worker, "cancel", order={"result_of": 1}) for worker in (1, 2))],
        [],
        "k: cancel(order=...) returned None on n1 ..., but the model refuses it: assert order in "
        "self.orders ... The state is Product(stock=5, orders={}).",
    ),
    ("stock", "recount"): Case(
        [*ORDER, call(0.1, 0, "cancel", order={"result_of": 1})],
        [fault(0.2, "kill")],
        "k: overview() returned {'stock': 3, 'orders': []} on n1 ..., but the model returns "
        "{'stock': 5, 'orders': []} (stock.py:...).",
    ),
    ("seats", "hold"): Case(
        [
            call(0.01, 0, "announce", seats=1),
            call(0.1, 0, "reserve", customer="ada"),
            call(0.5, 1, "reserve", customer="bob"),
        ],
        [fault(0.105, "pause", 1.2)],
        "k: reserve(customer='bob') returned {'seat': 0, ..., but the model refuses it: assert "
        "None in self.customers ... The state is Show(customers=['ada']).",
    ),
    ("seats", "batch"): Case(
        [call(0.01, 0, "announce", seats=3), call(0.125, 0, "reserve", customer="ada")],
        [fault(0.149, "kill")],
        "k: seating() returned {'customers': [None, None, None], ..., but the model returns "
        "containing(...'ada'",
    ),
    ("wallet", "lock"): Case(
        [*PAY, call(0.4, 1, "pay", amount=50)],
        [fault(0.315, "pause", 1.5, "app1")],
        "k: pay(amount=30) returned 70 on app1 ..., but the model returns 20 (wallet.py:...). "
        "The state is Wallet(money=50).",
    ),
    ("wallet", "retry"): Case(
        PAY,
        [fault(0.315, "answers", 0.6, "db/app")],
        "k: pay(amount=30) returned 40 on app1 ..., but the model returns 70 (wallet.py:...). "
        "The state is Wallet(money=100).",
    ),
}
TIERS = {("wallet", "lock"): pytest.mark.nightly}  # Starting PostgreSQL once more is expensive.
each_case = pytest.mark.parametrize(
    ("service", "bug"),
    [pytest.param(*name, marks=TIERS.get(name, ())) for name in CASES],
)


def run_case(folder, service, bug, case):
    ends = [each["at_s"] + each.get("hold_s", 0) for each in (*case.operations, *case.faults)]
    lists = {"operations": case.operations, "fault_plan": case.faults, "regression": True}
    return run_service(folder, service, bug, **lists, time_limit=max(ends) + 0.1, concurrency=3)


def test_every_bug_has_a_case():
    assert {*CASES} == {(service, bug) for service in SERVICES for bug in bugs_of(service)}


@pytest.mark.parametrize("service", SERVICES)
def test_a_promise_is_short(service):
    assert promise_lines(service) <= (20 if service in ("cards", "jobs") else 40)


@each_case
def test_a_bug_is_reported_in_the_users_words(service, bug, tmp_path):
    case = CASES[service, bug]
    run = run_case(tmp_path, service, bug, case)
    assert run.verdict == "invalid", run.output
    assert re.search(".*".join(map(re.escape, case.sentence.split("..."))), run.output), run.output


@each_case
def test_the_correct_service_passes_the_same_test(service, bug, tmp_path):
    run = run_case(tmp_path, service, "none", CASES[service, bug])
    assert run.verdict == "valid", run.output
