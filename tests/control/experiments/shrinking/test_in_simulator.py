"""What a real finding gets if the simulator does not show it, and what trying may change."""

import pytest
from msgspec.structs import replace
from tests.control.experiments.replay.test_confirmation import (
    COMPACTING,
    CRASH_IN_COMPACTION,
    STEPS,
    simulated,
)

from labrys.control.base.interruption import Interruption
from labrys.control.experiments.shrinking import in_simulator
from labrys.control.experiments.shrinking.in_simulator import examine_in_simulator
from labrys.control.judging.failures.names import failures_of
from labrys.control.scenario.stored import spec_of
from labrys.control.store.new_run import write_spec
from labrys.control.store.run_state import SPEC

pytestmark = pytest.mark.integration(needs="simulator")

WITH_SCRIPT = """
import runpy

base = runpy.run_path({base!r})

class Compact(base["Compact"]):
    pass

class Scripted(base["Compacting"]):
    def install(self, node):
        super().install(node)
        self.run(node, "touch {file} || true")
"""


def examined(run, **changes):
    """Examine a simulated run as if real nodes had had it."""
    write_spec(run.path / SPEC, replace(spec_of(run), **changes))
    said, (failure, *_) = [], failures_of(run.read_results())
    return examine_in_simulator(run, failure.name, Interruption(), said.append), "\n".join(said)


def test_a_failure_that_does_not_recur_gets_the_reason_and_the_command(tmp_path):
    stale = {"nodes": 3, "time_limit": 1, "workload_options": {"consistency": "stale"}}
    run = simulated(tmp_path, **stale)
    result, said = examined(run, env="docker", workload_options={})
    assert "did not show this failure" in result.no_cause
    assert "labrys replay" in said
    assert result.test.path is None
    assert not (run.path / "regression.yaml").exists()


@pytest.mark.parametrize(("kind", "is_related"), [("lost", True), ("stale", False)])
def test_a_lost_write_gets_its_test_from_reads_that_disagree(
    tmp_path, monkeypatch, kind, is_related
):
    """A simulated client reads the write before it is lost, which a real one may not."""
    monkeypatch.setattr(in_simulator, "_SEARCH_S", 0)
    cut = {"away": ["partition"]}
    moves = [cut, cut | {"restart": "kill", "read_last": True}] * 3
    fields = {"nodes": 3, "workload": "append", "concurrency": 9, "no_invariants": True}
    run = simulated(tmp_path, **fields, moves=moves, bug="lose-tail")
    file = run.path / "results.json"
    assert "reads-disagree" in file.read_text()
    file.write_text(file.read_text().replace("reads-disagree", kind))
    result, said = examined(run, env="netns")
    assert ("shows a related failure, linearizable:reads-disagree" in said) == is_related, said
    assert bool(result.test.path) == is_related


def test_scripts_that_were_written_for_containers_change_no_file_of_this_machine(tmp_path):
    (system := tmp_path / "scripted.py").write_text(
        WITH_SCRIPT.format(base=COMPACTING, file=(file := tmp_path / "touched"))
    )
    fields = {"fault_plan": CRASH_IN_COMPACTION, "system_options": {"style": "in-place"}}
    run = simulated(tmp_path, **STEPS | fields | {"system": f"{system}:Scripted"})
    result, said = examined(run, env="docker")
    assert result.test.path, said
    assert not file.exists()
