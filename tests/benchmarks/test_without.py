"""The benchmarks can leave out one part of the hunt."""

from pathlib import Path

import pytest
from benchmarks._measuring.without import PARTS, left_out

from labrys.control.hunt.strategies.subject import Subject
from labrys.control.hunt.strategies.table import seeds_until_each
from labrys.control.scenario.resolve import resolve

SYSTEM = Path(__file__).parents[1] / "control/sim/episodes/migrating.py"


@pytest.mark.parametrize("part", PARTS)
def test_each_part_replaces_something_that_exists(part):
    owner, name, replacement = PARTS[part]
    assert vars(owner)[name] is not replacement
    with left_out(part):
        assert vars(owner)[name] is replacement


def test_a_strategy_that_is_left_out_gets_no_seed():
    spec = resolve({"env": "sim", "system": str(SYSTEM), "workload": "append", "faults": ["kill"]})
    subject = Subject(spec, ())
    usual = seeds_until_each(subject, 1).keys()
    with left_out("episodes"):
        assert usual - seeds_until_each(subject, 1).keys() == {"episodes"}
