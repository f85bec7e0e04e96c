"""Measures which share of the impossible runs a workload convicts.

A mutant repeats an honest run with one lie. The lie is told below the workload's client, so a
response that the client throws away counts too. A mutant is kept if the promise does not allow the
lie and the oracle finds that no correct store could have produced the run.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from itertools import islice
from random import Random
from unittest.mock import patch

from tests.mutation.lies import LIES, Moment
from tests.mutation.model import FAILED, UNKNOWN, Outcome
from tests.mutation.promises import Promise
from tests.mutation.runs import Run

from labrys.checkers.verdict import Verdict

_NEVER_WRITTEN = ("invented", "garbled", "boolean", "cut-text", "duplicated")
"""Even a replica that is behind cannot return these values."""


@dataclass
class Score:
    kept: Counter[str] = field(default_factory=Counter)
    """The number of impossible runs, by lie."""
    convicted: Counter[str] = field(default_factory=Counter)
    possible: int = 0
    """The number of mutants that a correct store could have produced."""
    undecided: int = 0
    problems: list[str] = field(default_factory=list)
    """A sentence for each survivor and each false alarm."""


def measure(promise: Promise, seeds: Iterable[int], per_lie: int) -> Score:
    """Judge the honest run of each seed, and up to `per_lie` of its mutants for each lie."""
    score = Score()
    # Only verdicts count here, and the explanations would take most of the time.
    with (
        patch("labrys.checkers.linearizability.explain._CORE_MOVES", 100),
        patch("labrys.checkers.transactions.checker._SEARCH_MOVES", 100),
    ):
        for seed in seeds:
            honest = _honest(promise, seed, score)
            for lie in LIES:
                for number, outcome in islice(_mutations(honest, lie, seed), per_lie):
                    _judge(Run(promise, seed, {number: outcome}), seed, lie, number, score)
    if not score.kept:
        score.problems.append("No mutant was kept: add a lie that fits the calls of this workload.")
    return score


def _honest(promise: Promise, seed: int, score: Score) -> Run:
    run = Run(promise, seed)
    assert not run.store.unserved, (
        f"the store cannot serve {run.store.unserved[0]} for {promise.workload.name}: extend "
        "model.py, or give the workload a model of its own in promises.py"
    )
    for key in {one.op.key for one in run.store.exchanges}:
        assert run.is_possible(key) is not False, f"the oracle rejects honest seed {seed}, {key}"
    if (result := run.result()).verdict is not Verdict.VALID:
        score.problems.append(f"seed {seed}: the honest run is {result.verdict}: {result.summary}")
    return run


def _mutations(honest: Run, lie: str, seed: int) -> Iterator[tuple[int, Outcome]]:
    """Yield the numbers of calls with their false outcomes. The kinds of calls take turns."""
    promise, store, rng = honest.promise, honest.store, Random(f"{lie} {seed}")
    past = [before for before, _ in store.states]

    def of_calls(numbers: list[int]) -> Iterator[tuple[int, Outcome]]:
        for number in numbers:
            call, response, _ = store.exchanges[number]
            before, after = store.states[number]
            earlier = past[:number], store.exchanges[:number]
            moment = Moment(promise.model, call, response, before, after, *earlier, rng)
            if response not in (FAILED, UNKNOWN) and (outcome := LIES[lie](moment)):
                yield number, outcome

    by_kind = defaultdict(list)
    for number in rng.sample(range(len(past)), len(past)):
        kind = store.exchanges[number].call[0]
        if lie not in promise.allows and f"{lie}:{kind}" not in promise.allows:
            by_kind[kind].append(number)
    turns = [of_calls(numbers) for numbers in by_kind.values()]
    while turns:
        turn = turns.pop(0)
        if mutation := next(turn, None):
            yield mutation
            turns.append(turn)


def _judge(mutant: Run, seed: int, lie: str, number: int, score: Score) -> None:
    call, response, op = mutant.store.exchanges[number]
    is_eventual = mutant.promise.is_eventual
    is_possible = False if is_eventual and lie in _NEVER_WRITTEN else mutant.is_possible(op.key)
    # The oracle does not see the earlier reads of an eventual store, so it cannot acquit them.
    if is_possible is None or (is_possible and is_eventual):
        score.undecided += 1
        return
    result = mutant.result()
    is_convicted = result.verdict is Verdict.INVALID
    if is_possible:
        score.possible += 1
    else:
        score.kept[lie] += 1
        score.convicted[lie] += is_convicted
    if is_convicted is is_possible:
        score.problems.append(
            f"seed {seed}, {lie}: op {op.index} got {response!r:.80} for {call!r:.120}. The run is "
            f"{'possible' if is_possible else 'impossible'}, but {result.verdict}: "
            f"{result.summary:.200}"
        )
