"""Faults from a user's file: called on the nodes, seen, recorded, replayed and healed."""

from pathlib import Path
from typing import Any

import pytest
from tests.control.nemesis.nemesis_fakes import FIVE, FakeEnvironment, FakeSystem
from tests.control.run.loopback import LoopbackEnvironment

from labrys.checkers.fault import FaultStage
from labrys.control.environments.process import State
from labrys.control.errors import ClusterError, UsageError
from labrys.control.nemesis.faults.own import package_of
from labrys.control.nemesis.ledger import Ledger
from labrys.control.nemesis.nemesis import assert_possible, build_packages
from labrys.control.nemesis.registry import packages_for
from labrys.control.run.heal.own_faults import undo_own
from labrys.control.scenario.resolve import resolve
from labrys.control.store.new_run import create_run
from labrys.control.systems.user_code.own_fault import Fault, name_of

FILE = """\
from pathlib import Path
from labrys.system import Fault, ProcessSystem

class Db(ProcessSystem):
    offers = {"get", "put", "cas"}
    def command(self, node): return ["db"]
    def client(self, node, access): return None

class ClearCache(Fault):
    "Clears the cache."
    def apply(self, node): self.system.run(node, f"touch {self.system.home(node)}/cleared")
    def undo(self, node): self.system.run(node, f"rm -f {self.system.home(node)}/cleared")
    def evidence(self, node): return Path(self.system.home(node), "cleared").exists() or None
"""


@pytest.fixture
def file(tmp_path: Path) -> Path:
    path = tmp_path / "db.py"
    path.write_text(FILE)
    return path


def test_fault_is_chosen_by_the_name_of_its_class(file: Path) -> None:
    for faults in (["kill", "clear-cache"], {"clear-cache": {"targets": ["one"]}}):
        spec = resolve({"system": str(file), "faults": faults})
        assert "clear-cache" in spec.fault_kinds
    with pytest.raises(UsageError, match="unknown fault 'clear-cash'; did you mean 'clear-cache'"):
        resolve({"system": str(file), "faults": ["clear-cash"]})
    with pytest.raises(UsageError, match="unknown fault 'clear-cache'"):
        resolve({"faults": ["clear-cache"]})
    assert_possible(["clear-cache"], "sim", str(file))


@pytest.mark.parametrize(
    ("before", "after", "told"),
    [
        (
            "    def apply(",
            "    def reply(",
            r"db.py:9: ClearCache: has no method apply\(self, node\)",
        ),
        ("evidence(self, node)", "evidence(self)", "db.py:13: ClearCache: evidence is called as"),
        ("class ClearCache", "class Kill", "fault 'kill': a built-in fault already has this name"),
    ],
)
def test_wrong_fault_is_refused_with_its_line(
    tmp_path: Path, before: str, after: str, told: str
) -> None:
    path = tmp_path / "db.py"
    path.write_text(FILE.replace(before, after))
    with pytest.raises(UsageError, match=told):
        resolve({"system": str(path)})


@pytest.mark.integration
def test_it_is_applied_to_targets_undone_everywhere_and_seen(file: Path, tmp_path: Path) -> None:
    env = LoopbackEnvironment(FIVE, tmp_path, print)
    env.provision()
    system: Any = FakeSystem()
    system.home = env.home
    system.run = lambda node, script: env.run(node, script)
    faults = {"clear-cache": {"targets": [["n2", "n4"]]}}
    (package,) = build_packages(faults, env, system, packages_for(str(file)))
    planned = package.settle(package.plan(0, "seed"))
    assert package.apply(planned).done == {"n2": "applied", "n4": "applied"}
    outcome = package.undo()
    assert (outcome.took_effect, outcome.observed) == (True, {"n2": True, "n4": True})
    assert {*outcome.done} == {*FIVE}
    package.apply(planned)
    env.run("n2", f"rm {env.home('n2')}/cleared")
    env.run("n4", f"rm {env.home('n4')}/cleared")
    assert package.undo().took_effect is False
    assert package.undo().took_effect is None, "there was no fault"


def test_what_its_methods_raise_is_told_by_node_and_the_others_are_still_undone() -> None:
    class Stubborn(Fault):
        def apply(self, node: str) -> None: ...

        def undo(self, node: str) -> None:
            if node == "n1":
                raise ClusterError("n1: stuck")

        def evidence(self, node: str) -> object:
            return b"bytes"

    assert name_of(Stubborn) == "stubborn"
    (package,) = build_packages(
        ["stubborn"],
        FakeEnvironment(),
        FakeSystem(),
        {"stubborn": package_of("stubborn", Stubborn)},
    )
    package.apply(package.settle({"targets": "named", "nodes": ["n3"]}))
    outcome = package.undo()
    assert outcome.errors["n1"] == "stuck"
    assert "not a JSON value" in outcome.errors["n3"]
    assert "n2" in outcome.done


def built(fault: type[Fault], system: Any, **options: Any) -> Any:
    packages = {"own": package_of("own", fault)}
    return build_packages({"own": options}, FakeEnvironment(), system, packages)[0]


ON_N1 = {"targets": "named", "nodes": ["n1"]}


def test_only_the_fault_may_not_run_commands_beside_an_image() -> None:
    class Touch(Fault):
        def apply(self, node: str) -> None:
            self.system.run(node, "true")

    system: Any = FakeSystem()
    system.image = "db:1"
    system.run = system.pid = system.upload = lambda *_: "done"
    package = built(Touch, system)
    assert "its own container" in package.apply(package.settle(ON_N1)).errors["n1"]
    assert system.run("n1", "true") == "done"


def test_a_node_that_a_fault_without_undo_has_paused_is_resumed() -> None:
    class Hold(Fault):
        def apply(self, node: str) -> None:
            self.system.pause(node)

    system = FakeSystem()
    package = built(Hold, system)
    package.apply(package.settle(ON_N1))
    assert system.state("n1") is State.STOPPED
    package.undo()
    assert system.state("n1") is State.RUNNING


@pytest.mark.integration
def test_heal_undoes_what_a_dead_run_left_on_hosts(file: Path, tmp_path: Path) -> None:
    run = create_run(tmp_path / "runs", resolve({"system": str(file), "faults": ["clear-cache"]}))
    env = LoopbackEnvironment(("n1",), tmp_path, print)
    env.provision()
    cleared = Path(env.home("n1"), "cleared")
    cleared.touch()
    with Ledger(run.ledger, lambda: 5) as ledger:
        ledger.record(1, FaultStage.PLANNED, "kill")
        undo_own(run, env)("n1")
        assert cleared.exists()
        ledger.record(2, FaultStage.PLANNED, "clear-cache")
    undo_own(run, env)("n1")
    assert not cleared.exists()


@pytest.mark.parametrize("method", ["lose_data", "stop"])
def test_the_plan_says_whether_a_fault_erases_data(file: Path, method: str) -> None:
    fault = f"class Own(Fault):\n    def apply(self, node): self.system.{method}(node)\n"
    file.write_text(FILE + fault)
    env = FakeEnvironment(FIVE)
    (own,) = build_packages(["own"], env, FakeSystem(FIVE), packages_for(str(file)))
    assert own.settle(own.plan(0, "seed")).plan.get("forgets", False) is (method == "lose_data")
