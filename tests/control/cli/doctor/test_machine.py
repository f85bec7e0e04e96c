"""What `labrys doctor` says about this machine."""

import pytest

from labrys.checkers.linearizability import kernel
from labrys.control.cli.doctor import machine


@pytest.mark.parametrize("native", [object(), None])
def test_doctor_says_whether_histories_are_checked_by_compiled_code(
    monkeypatch: pytest.MonkeyPatch, native: object
) -> None:
    monkeypatch.setattr(kernel, "native", native)
    fact = machine._search()
    assert fact.ok is (native is not None)
    assert ("10 times as long" in fact.found) is (native is None)


def test_doctor_says_that_simulated_containers_get_their_images_from_docker(monkeypatch):
    monkeypatch.setattr(machine, "_native", lambda: machine.Fact("native", True, ""))
    monkeypatch.setattr("labrys.control.sim.containers.requirements.obstacle", lambda: None)
    monkeypatch.setattr(machine.environments, "obstacle", lambda env: None)
    assert machine._simulated_containers().ok
    monkeypatch.setattr(machine.environments, "obstacle", lambda env: "no engine answers")
    fact = machine._simulated_containers()
    assert not fact.ok
    assert "no engine answers" in fact.found
