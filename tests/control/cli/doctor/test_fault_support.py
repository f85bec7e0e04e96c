"""What each environment can do, told beforehand: `labrys doctor --faults`."""

from pathlib import Path

import msgspec
import pytest
from tests.control.nemesis.nemesis_fakes import LimitedEnvironment
from tests.whole_runs import labrys

from labrys.checkers.fault_kinds import OF_ENVIRONMENTS
from labrys.control.cli.doctor import fault_support
from labrys.control.cli.doctor.fault_support import Row
from labrys.control.environments import registry as environments
from labrys.control.environments.base import Output
from labrys.control.errors import MachineError
from labrys.control.nemesis.faults.clock import Clock
from labrys.control.nemesis.faults.delay import Delay
from labrys.control.nemesis.faults.disk import Disk
from labrys.control.nemesis.faults.power import Power
from labrys.control.nemesis.faults.reset import Reset
from labrys.control.nemesis.registry import PACKAGES

ONLY_SIMULATED = ("age", "fragment")


class Tried(LimitedEnvironment):
    """Any script succeeds in it; notes whether it was removed."""

    name = "docker"

    def __init__(self) -> None:
        super().__init__(("n1", "n2", "n3"))
        self.is_gone = False
        for node in self.nodes:
            self.answers[node] = Output(0, "", "")

    def destroy(self) -> None:
        self.is_gone = True


@pytest.fixture
def env(monkeypatch: pytest.MonkeyPatch) -> Tried:
    made = Tried()
    monkeypatch.setattr(environments, "obstacle", lambda name: None)
    monkeypatch.setattr(environments, "make", lambda *_: made)
    for package in (Clock, Delay, Reset, Disk, Power):  # these look closer than a fake can answer
        monkeypatch.setattr(package, "set_up", lambda self: None)
        monkeypatch.setattr(package, "tear_down", lambda self: None)
    return made


def printed(capsys: pytest.CaptureFixture[str]) -> list[str]:
    return capsys.readouterr().out.splitlines()


@pytest.mark.integration(needs="compiler")
def test_every_fault_is_tried_and_told_with_what_it_takes(
    env: Tried, capsys: pytest.CaptureFixture[str]
) -> None:
    assert fault_support.print_table("docker", as_json=False) == 0
    lines = printed(capsys)
    rows = [[kind, "NO" if kind in ONLY_SIMULATED else "yes"] for kind in OF_ENVIRONMENTS]
    assert [line.split()[:2] for line in lines[1 : -len(ONLY_SIMULATED)]] == rows
    assert env.is_gone
    for package in PACKAGES.values():
        assert package.mechanism
        assert package.evidence
        assert package.undo_description


@pytest.mark.integration(needs="compiler")
def test_fault_that_cannot_be_done_is_told_with_the_reason(
    env: Tried, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse(package: Delay) -> None:
        raise MachineError("n1: Delays need the kernel's NFQUEUE")

    monkeypatch.setattr(Delay, "set_up", refuse)
    assert fault_support.print_table("docker", as_json=False) == 4
    lines = printed(capsys)
    assert [line.split()[1] for line in lines if line.startswith("delay")] == ["NO"]
    assert "docker: delay: n1: Delays need the kernel's NFQUEUE" in lines
    assert env.is_gone


def test_environment_that_is_not_there_says_why_once_for_all_its_faults(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(environments, "obstacle", lambda name: "docker: no engine answers")
    assert fault_support.print_table("docker", as_json=False) == 4
    assert printed(capsys)[-1] == f"docker: {', '.join(OF_ENVIRONMENTS)}: docker: no engine answers"


def test_the_simulation_needs_no_trying(capsys: pytest.CaptureFixture[str]) -> None:
    assert fault_support.print_table("sim", as_json=False) == 0
    lines = printed(capsys)[1 : 1 + len(OF_ENVIRONMENTS)]
    assert [line.split()[:2] for line in lines] == [[kind, "yes"] for kind in OF_ENVIRONMENTS]
    assert not any("iptables" in line for line in lines)


@pytest.mark.integration(needs=("netns", "fuse"))
def test_namespaces_can_do_every_fault_but_run_out_of_memory() -> None:
    done = labrys("doctor", "netns", "--faults", "--json")
    rows = [msgspec.json.decode(line, type=Row) for line in done.stdout.splitlines()]
    # They were not made for it, so this machine lacks nothing.
    assert done.returncode == 0, done.stdout + done.stderr
    assert [row.fault for row in rows] == list(OF_ENVIRONMENTS)
    cannot = {row.fault: row.environments["netns"] for row in rows if row.environments["netns"]}
    assert list(cannot) == ["oom", *ONLY_SIMULATED]
    assert "use --env docker, or --faults kill" in str(cannot["oom"])


@pytest.mark.integration
def test_words_that_do_not_go_together_are_refused(tmp_path: Path) -> None:
    assert labrys("doctor", "--faults", "--quiet").returncode == 2
    unknown = labrys("doctor", "moon", "--faults")
    assert unknown.returncode == 2
    assert "known: docker, local, netns, sim, ssh" in unknown.stderr
