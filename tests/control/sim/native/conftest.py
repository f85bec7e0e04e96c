"""Skips what this machine cannot do."""

import pytest

from labrys.control.sim._native import requirements as _requirements
from labrys.control.sim.own import requirements


@pytest.fixture(autouse=True)
def _can_simulate_programs() -> None:
    reason = requirements.obstacle() or _requirements.obstacle()
    if reason is not None:
        pytest.skip(reason)
