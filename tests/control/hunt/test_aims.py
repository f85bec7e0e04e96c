"""Each aim leads to its states, in runs of a few seconds."""

from pathlib import Path

import pytest

from labrys.control.hunt import swarm
from labrys.control.hunt.strategies import steady
from labrys.control.run.lifecycle import run_test
from labrys.control.run.options import RunOptions
from labrys.control.scenario.resolve import resolve
from labrys.control.systems.builtin.raftkv import RaftKv
from labrys.control.systems.builtin.raftkv_aims import AIMS

SEEDS_MAX = 40
FIELDS = {"env": "sim", "seed": 1, "time_limit": 6.0, "nodes": 5, "rate": 200.0, "concurrency": 10}


_LATE = ("short-isolation", "late-messages", "isolation-during-change", "isolation-and-snapshots")
"""Aims whose rarest state takes many seeds."""


@pytest.mark.nightly_cases("snapshots|repetitions|installs|lost-data|restarts-|slow-time")
@pytest.mark.integration
@pytest.mark.parametrize(
    "name",
    [pytest.param(name, marks=pytest.mark.nightly if name in _LATE else ()) for name in AIMS],
)
def test_an_aim_reaches_its_rarest_state(
    name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(RaftKv, "aims", lambda: {name: AIMS[name]})
    monkeypatch.setattr(steady, "AIMED", 1.0)
    rarest = AIMS[name].probes[0].label
    for seed in range(SEEDS_MAX):
        spec = swarm.vary(resolve(FIELDS), seed, FIELDS)
        outcome = run_test(spec, tmp_path, RunOptions(draw=False))
        if rarest in outcome.results.probes:
            return
    pytest.fail(f"no run of {name} reached {rarest}")


def test_seeds_aim_only_where_the_faults_are_free() -> None:
    def aims(**fields: object) -> set[bool]:
        base = resolve({"env": "sim", "seed": 1, **fields})
        drawn = [swarm.vary(base, seed, frozenset(fields)) for seed in range(60)]
        kinds = [{*aim.faults} for aim in AIMS.values()]
        return {{*spec.fault_kinds} in kinds for spec in drawn}

    assert aims() == {True, False}
    assert aims(faults=["loss", "slow-cpu"]) == {False}
