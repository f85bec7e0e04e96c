"""The final reads go on beyond their time limit while they show something new."""

from itertools import count
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from labrys.checkers.op import OpType
from labrys.control.run.final.final_calls import FinalCalls
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.scenario import Scenario
from labrys.workloads.generator import template

LIMIT_S, EVENTS = 30, 200


def seconds_of(operation, outcome=OpType.OK):
    """Return how long the final phase lasts if a numbered operation ends in every second."""
    now_s = 0
    scenario = Scenario(resolve({"env": "sim", "time_limit": 10}))
    aside = SimpleNamespace(restarts=lambda: 0)
    calls = FinalCalls(scenario, None, aside, lambda: now_s * 10**9, LIMIT_S, (), None)
    for now_s in count(1):
        calls._see(replace(operation(now_s), type=outcome, time=now_s * 10**9, index=EVENTS))
        if calls.left_s() <= 0:
            return now_s


@pytest.mark.parametrize(
    ("operation", "seconds"),
    [
        (lambda n: template("read", key=f"k{min(n, 100)}"), 100 + LIMIT_S / 2),
        (lambda n: template("dequeue", min(n, 100), key="k"), 100 + LIMIT_S / 2),
        (lambda n: template("read", n, key="k"), LIMIT_S),
        (lambda n: template("dequeue", 1, key="k"), LIMIT_S),
        (lambda n: template("dequeue", n, key="k"), EVENTS + LIMIT_S / 2),
    ],
    ids=["new keys", "new values", "one key", "one value", "invented values"],
)
def test_only_news_extend_the_limit_and_not_forever(operation, seconds):
    assert seconds_of(operation) == seconds


def test_failures_extend_nothing():
    assert seconds_of(lambda n: template("read", key=f"k{n}"), OpType.FAIL) == LIMIT_S
