"""The benchmark of hunts on real nodes."""

from benchmarks.real_hunts import Hunted, bugs, first_seed, summary

from labrys.control.hunt.strategies.table import lap_and_place


def test_each_bug_is_in_one_half_and_begins_a_lap_of_its_own():
    tuned, aside = bugs("raftkv", aside=False), bugs("raftkv", aside=True)
    assert (len(tuned), len(aside), len({*tuned, *aside})) == (27, 26, 53)
    laps = {lap_and_place(first_seed(bug, offset)) for bug in tuned + aside for offset in (0, 1)}
    assert (len(laps), {place for _, place in laps}) == (106, {0})


def test_times_are_compared_only_for_the_bugs_that_both_versions_find():
    times_s = {("a", "old"): 100, ("a", "now"): 50, ("b", "old"): None, ("b", "now"): 200}
    hunts = [Hunted(*key, found_s, "", False, False) for key, found_s in times_s.items()]
    old, now = summary(hunts, is_examined=False)
    assert old.startswith("old: 1 of 2 bugs")
    assert now.startswith("now: 2 of 2 bugs, 1 within 120 s")
    assert now.endswith("0.50 of the time of old for the 1 that both find")
