"""No default of a hunt may accuse a correct service of its ordinary habits."""

import pytest
from tests.habits.hunts import NAMES, hunt

pytestmark = [pytest.mark.nightly, pytest.mark.integration(needs="simulator")]

_SEEDS = 16
"""Enough to reach the overload and the passing of time."""


@pytest.mark.timeout(1800)
@pytest.mark.parametrize(
    "name", [pytest.param(name, marks=pytest.mark.xdist_group(name)) for name in NAMES]
)
def test_a_hunt_accuses_no_correct_service(name: str) -> None:
    assert hunt(name, first_seed=1, count=_SEEDS).accusations == []
