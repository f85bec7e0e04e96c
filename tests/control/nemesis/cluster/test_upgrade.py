"""Rolling upgrades of imagined processes, which say their versions."""

from typing import Any

import pytest
from tests.control.nemesis.nemesis_fakes import FakeEnvironment, FakeSystem

from labrys.control.environments.process import State
from labrys.control.errors import UsageError
from labrys.control.nemesis.nemesis import build_packages
from labrys.control.nemesis.package import FaultPackage
from labrys.control.scenario.resolve import fetch_for, resolve

THREE = ("n1", "n2", "n3")


class Versioned(FakeSystem):
    """Refuses to serve in version 9."""

    def __init__(self) -> None:
        super().__init__(THREE)
        self.options = {"version": "1"}
        self.other_versions: dict[str, str] = {}
        self.steps: list[str] = []

    def stop(self, node: str) -> None:
        assert all(self.health(each) is None for each in THREE if each != node), "one by one"
        self.states[node] = State.DEAD

    def change_version(self, node: str, version: str | None) -> None:
        assert self.state(node) is State.DEAD
        self.steps.append(f"{node} {version}")
        if version is None:
            del self.other_versions[node]
        else:
            self.other_versions[node] = version

    def running_version(self, node: str) -> str:
        return self.other_versions.get(node, "1")

    def health(self, node: str) -> str | None:
        return "no answer" if self.other_versions.get(node) == "9" else None


def upgrade(system: Versioned, **options: Any) -> FaultPackage:
    (package,) = build_packages({"upgrade": options}, FakeEnvironment(THREE), system)
    return package


def test_targets_change_one_by_one_and_return() -> None:
    system = Versioned()
    package = upgrade(system, to=["2"], targets=["majority"])
    planned = package.settle(package.plan(0, "seed"))
    outcome = package.apply(planned)
    assert outcome.took_effect is True
    assert len(system.other_versions) == 2, "the others run as before"
    assert outcome.observed[planned.targets[0]] == {"before": "1", "after": "2", "is_healthy": True}
    assert {*package.undo().done.values()} == {"runs 1"}
    assert system.other_versions == {}
    assert package.undo().done == {}


def test_upgrade_ends_at_the_first_node_that_does_not_serve(monkeypatch: Any) -> None:
    monkeypatch.setattr("labrys.control.nemesis.faults.upgrade.HEALTHY_TIMEOUT_S", 0.0)
    system = Versioned()
    package = upgrade(system, to=["9"], targets=["all"])
    outcome = package.apply(package.settle(package.plan(0, "seed")))
    assert [*outcome.done.values()] == ["9: not healthy after 0 s: no answer"]
    assert len(package.undo().done) == 1
    assert system.other_versions == {}


def test_nodes_may_stay_as_they_are() -> None:
    system = Versioned()
    package = upgrade(system, to=["2"], targets=["all"], back=False)
    package.apply(package.settle(package.plan(0, "seed")))
    assert package.undo().errors == {}
    assert {*system.other_versions} == {*THREE}


@pytest.mark.parametrize(
    ("system", "faults", "told"),
    [
        ("nats", ["upgrade"], "specify the target version, e.g. upgrade:"),
        ("nats", {"upgrade": {"to": ["new"]}}, "version: write 2.12.1, not 'new'"),
        ("raftkv", {"upgrade": {"to": ["2"]}}, "RaftKv has no option version"),
    ],
)
def test_version_that_cannot_be_had_is_refused(system: str, faults: Any, told: str) -> None:
    with pytest.raises(UsageError, match=told):
        resolve({"system": system, "faults": faults})


def test_every_version_is_downloaded_before_the_run(monkeypatch: pytest.MonkeyPatch) -> None:
    fetched: list[object] = []
    monkeypatch.setattr(
        "labrys.control.scenario.resolve.fetch",
        lambda name, env, options: fetched.append(dict(options)),
    )
    plan = {"to": "2.12.3", "targets": "named", "nodes": ["n1"]}
    by_plan = [{"at_s": 1, "hold_s": 1, "kind": "upgrade", "plan": plan}]
    fetch_for(resolve({"system": "nats", "faults": {"upgrade": {"to": ["2.12.2"]}}}))
    fetch_for(resolve({"system": "nats", "fault_plan": by_plan}))
    assert fetched == [{}, {"version": "2.12.2"}, {}, {"version": "2.12.3"}]
