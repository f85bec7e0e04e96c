"""Bounds the work of the default hunt for a dozen kinds of bugs.

Counts do not depend on the load of the machine. But a seed with thread delays differs between
builds of Python, so the bounds of `race` and `expired-lease` allow for both a hit and a miss there.
If a change exceeds a bound, compare the hits of the seed that it has changed, as
`benchmarks.counts` describes, before you blame bad luck.
"""

import pytest
from benchmarks._measuring.rig import Labrys
from benchmarks.counts import BUGS, Work, hunt

pytestmark = pytest.mark.integration(needs="native")

BOUNDS = {
    "half-transfer": (Work(3, 10, 300, 3), Work(14, 30, 1500, 14)),
    "job-runs-twice": (Work(3, 12, 300, 3), Work(20, 50, 1500, 20)),
    "race": (Work(4, 12, 1400, 4), Work(16, 25, 3300, 34)),
    "expired-lease": (Work(6, 20, 1400, 5), Work(24, 40, 5000, 49)),
    "cut-response": (Work(3, 8, 300, 3), Work(20, 45, 800, 20)),
    "stuck-worker": (Work(4, 10, 1800, 3), Work(17, 36, 5000, 16)),
    "leaked-lock": (Work(3, 8, 1800, 3), Work(28, 56, 16_000, 28)),
    "large-write": (Work(7, 55, 2600, 7), Work(48, 200, 11_000, 48)),
    "crash-in-command": (Work(5, 25, 800, 5), Work(60, 120, 3800, 60)),
    "crash-in-recovery": (Work(5, 25, 800, 5), Work(60, 120, 3800, 60)),
    "first-start": (Work(10, 65, 1700, 10), Work(24, 90, 2300, 24)),
    "replication": (Work(4, 100, 800, 4), Work(30, 200, 1500, 30)),
}
"""The most work until the finding, and until the end of the hunt."""
UNLUCKY = {
    ("expired-lease", 1001): (Work(15, 42, 5800, 15), Work(24, 45, 17_000, 49)),
    # The first seed already finds it, and a burst of requests then shows it without any fault.
    ("stuck-worker", 1): (Work(3, 6, 1400, 2), Work(17, 36, 6600, 16)),
    ("crash-in-command", 1001): (Work(5, 31, 1000, 5), Work(60, 160, 5800, 60)),
    ("first-start", 1001): (Work(10, 65, 1700, 10), Work(55, 130, 5600, 55)),
    ("first-start", 2001): (Work(10, 65, 1700, 10), Work(46, 160, 4400, 46)),
}
"""These first seeds need more work, and do not loosen the bounds of the others."""


@pytest.mark.timeout(900)
@pytest.mark.nightly_cases("001|lease|worker|lock|write|crash|start|replication")
@pytest.mark.parametrize("first", [1, 1001, 2001])
@pytest.mark.parametrize("bug", BUGS)
def test_a_hunt_finds_a_bug_and_ends_within_its_bounds(bug, first):
    bounds = UNLUCKY.get((bug, first), BOUNDS[bug])
    hits, *counted = hunt(Labrys(), bug, first, seeds=bounds[0].runs)
    assert hits == 1
    for work, bound in zip(counted, bounds, strict=True):
        assert all(0 < n <= most for n, most in zip(work, bound, strict=True)), repr(counted)


@pytest.mark.nightly
def test_one_place_of_the_list_can_be_played_again_and_again():
    assert hunt(Labrys(), "half-transfer", 1, seeds=3, place=2).hits == 0  # Races have no kills.


@pytest.mark.nightly
def test_the_seed_for_races_often_finds_the_race():
    hits, _, work = hunt(Labrys(), "race", 1, seeds=16, place=2)
    assert hits >= 6
    assert work.operations <= 20_000
