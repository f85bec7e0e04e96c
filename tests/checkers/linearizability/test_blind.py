"""Long histories with few values: from when on a wrong read cannot be told from a right one."""

import random
from collections import deque

import pytest
from tests.checkers.generate import as_history, simulated
from tests.checkers.oracle import Act

import labrys.checkers
from labrys.checkers.checker import Evidence, Limits
from labrys.checkers.linearizability import blind
from labrys.checkers.linearizability.checker import Linearizable
from labrys.checkers.long.register import Unfit
from labrys.checkers.long.stream import Stream
from labrys.checkers.models.registers import CasRegister
from labrys.checkers.verdict import CheckResult, Verdict

VALUES = 3


def check(acts: list[Act]) -> CheckResult:
    return labrys.checkers.check(as_history(acts), "cas-register", initial=None)


def with_wrong_read(rng: random.Random, acts: list[Act], first: int, last: int) -> list[Act]:
    """Let a read of that time return another value."""
    reads = [
        number
        for number, act in enumerate(acts)
        if act.f == "read" and act.value is not None and act.ret and first < act.call < last
    ]
    number = rng.choice(reads)
    value = (acts[number].value + rng.randrange(1, VALUES)) % VALUES
    return [*acts[:number], acts[number]._replace(value=value), *acts[number + 1 :]]


def test_after_the_moment_that_is_named_no_wrong_read_is_seen() -> None:
    rng = random.Random(1)
    seen = {"before": 0, "after": 0}
    blind = 0
    while blind < 2:
        acts = simulated(rng, 600, 3, values=VALUES, crash_rate=0.08)
        result = check(acts)
        if result.verdict is Verdict.VALID:
            continue  # it shows something for half of its time
        assert result.verdict is Verdict.UNKNOWN
        moment = result.findings[0].moment
        assert moment is not None
        blind += 1
        for _ in range(6):
            before = check(with_wrong_read(rng, acts, 0, moment))
            after = check(with_wrong_read(rng, acts, moment, len(acts) * 2))
            seen["before"] += before.verdict is Verdict.INVALID
            seen["after"] += after.verdict is Verdict.INVALID
    assert seen["after"] == 0
    assert seen["before"] >= 3


def test_a_valid_history_says_from_when_on_it_shows_nothing() -> None:
    rng = random.Random(2)
    late = 0
    while late < 2:
        acts = simulated(rng, 600, 3, values=VALUES, crash_rate=0.05)
        result = check(acts)
        moment = result.data["blind_after"].get("")
        if result.verdict is Verdict.VALID and moment is not None:
            late += 1
            assert f"nothing is proven after op {moment}" in result.summary
            for _ in range(4):
                wrong = with_wrong_read(rng, acts, moment, len(acts) * 2)
                assert check(wrong).verdict is not Verdict.INVALID


@pytest.mark.parametrize(
    ("count", "values", "crash_rate"),
    [(400, VALUES, 0.05), (800, VALUES, 0.002), (800, None, 0.05), (800, 200, 0.05)],
)
def test_histories_that_show_something_stay_valid(
    count: int, values: int | None, crash_rate: float
) -> None:
    acts = simulated(random.Random(1), count, 3, values=values, crash_rate=crash_rate)
    assert check(acts).verdict is Verdict.VALID


def test_history_is_not_valid_if_the_time_ends_before_that_is_known(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    history = as_history(simulated(random.Random(1), 800, 3, values=VALUES, crash_rate=0.05))
    now, usual = [0.0], blind._excuses
    monkeypatch.setattr(blind, "_excuses", lambda *args: now.append(9.0) or usual(*args))
    evidence = Evidence(limits=Limits(seconds=1, clock=lambda: now[-1]))
    result = Linearizable("cas-register").check(history, evidence)
    assert (result.verdict, result.hint) == (Verdict.UNKNOWN, "raise --check-timeout (seconds)")


def test_judged_event_by_event_such_a_history_is_never_valid() -> None:
    """The live checker leaves values that were written twice to the one that reads it whole."""
    acts = simulated(random.Random(1), 800, 3, values=VALUES, crash_rate=0.05)
    stream = Stream(CasRegister.functions)
    with pytest.raises(Unfit, match="written twice"):
        deque(map(stream.see, as_history(acts).ops), maxlen=0)
