"""The search for the first bad revision, beside an oracle that adds up every rate, and a planted
culprit."""

import random
from itertools import pairwise
from math import log2

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from labrys.control.experiments.bisection.search import (
    RUNS_MAX,
    Results,
    information,
    next_run,
    probabilities,
    suspects,
)

RATES = [(step + 0.5) / 2000 for step in range(2000)]
SEEN = st.lists(st.builds(Results, st.integers(0, 3), st.integers(0, 3)), min_size=2, max_size=5)


def weights(results):
    """How probable the results are, with each revision as the first bad one: rate by rate."""
    found = []
    for first in range(len(results)):
        if any(each.invalid for each in results[:first]):
            found.append(0.0)
            continue
        invalid = sum(each.invalid for each in results[first:])
        valid = sum(each.valid for each in results[first:])
        # 40 % for a bug that shows always, the rest with the density 0.5 / sqrt(rate).
        sometimes = sum(0.5 * rate ** (invalid - 0.5) * (1 - rate) ** valid for rate in RATES)
        found.append(0.4 * (valid == 0) + 0.6 * sometimes / len(RATES))
    return found


@given(SEEN)
def test_probabilities_are_those_of_adding_up_every_rate(results):
    expected = weights(results)
    found = [each * sum(expected) for each in probabilities(results)]
    assert found == pytest.approx(expected, rel=0.03, abs=1e-9)


@settings(max_examples=30)
@given(SEEN)
def test_information_is_what_a_run_is_expected_to_take_from_the_entropy(results):
    before = probabilities(results)
    for place, bits in enumerate(information(results)):
        seen = results[place]
        chance = 0.0
        after = 0.0
        for invalid in (1, 0):
            more = Results(seen.invalid + invalid, seen.valid + 1 - invalid)
            then = [*results[:place], more, *results[place + 1 :]]
            odds = sum(weights(then)) / sum(weights(results))
            chance += odds
            after += odds * entropy(probabilities(then))
        assert chance == pytest.approx(1, rel=0.03)
        assert bits == pytest.approx(entropy(before) - after, abs=0.05)


def entropy(chances):
    return -sum(chance * log2(chance) for chance in chances if chance)


def test_both_ends_run_first():
    results = [Results()] * 4
    assert next_run(results) == 3
    results[3] = Results(0, 2)
    assert next_run(results) == 3
    results[3] = Results(1, 2)
    assert next_run(results) == 0


def test_an_invalid_run_acquits_all_later_revisions():
    found = probabilities([Results(0, 1), Results(), Results(1, 0), Results(), Results(1, 5)])
    assert found[3:] == [0, 0]
    assert all(before <= after for before, after in pairwise(found[:3]))


def test_a_few_valid_runs_do_not_acquit_where_the_bug_is_rare():
    bad = Results(2, 8)
    assert suspects([Results(0, 3), Results(0, 3), bad]) != [2]
    assert suspects([Results(0, 3), Results(0, 80), bad]) == [2]


def test_as_many_runs_as_are_allowed_fit_into_a_float():
    half = RUNS_MAX // 2
    results = [Results(), Results(), Results(half, half)]
    assert sum(probabilities(results)) == pytest.approx(1)
    assert max(information(results)) > 0


@pytest.mark.parametrize("rate", [1, 0.5, 0.2])
def test_a_planted_culprit_is_found(rate):
    # benchmarks/bisection.py measures how often, and with how many runs.
    rng = random.Random(7)
    right = 0
    for _ in range(50):
        first = rng.randrange(1, 32)
        results = [Results()] * 32
        while not (results[-1].invalid and any(results[0]) and len(suspects(results)) == 1):
            place = next_run(results)
            seen = results[place]
            is_invalid = place >= first and rng.random() < rate
            results[place] = Results(seen.invalid + is_invalid, seen.valid + (not is_invalid))
        right += suspects(results) == [first]
    assert right >= 45
