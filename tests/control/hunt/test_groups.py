"""What a hunt prints of its failures."""

from labrys.checkers.verdict import Verdict
from labrys.control.hunt.search.groups import group_lines, groups_of
from labrys.control.hunt.trial import Hunted


def failed(seed: int, *names: str) -> Hunted:
    return Hunted(seed, Verdict.INVALID, 1.0, failures={name: f"why {name}" for name in names})


def test_failures_that_only_come_together_are_told_as_one():
    groups = groups_of([failed(1, "a:x", "a:y", "b:z"), failed(2, "a:x", "a:y")], ())
    assert [group.facts()["count"] for group in groups] == [2, 2, 1]
    assert list(group_lines(groups, ())) == [
        "failures by cause:",
        "  a:x  2 seeds; smallest: seed 1, 0 faults, 0 operations",
        "    why a:x",
        "    always with a:y",
        "  b:z  1 seed; smallest: seed 1, 0 faults, 0 operations",
        "    why b:z",
        "to look for other failures: --set-aside a:x --set-aside a:y --set-aside b:z",
    ]


def test_a_new_failure_is_not_hidden_behind_one_that_is_set_aside():
    lines = list(group_lines(groups_of([failed(1, "a:x", "b:z")], ["a"]), ["a"]))
    assert "    why b:z" in lines
    assert not any("always with" in line for line in lines)
