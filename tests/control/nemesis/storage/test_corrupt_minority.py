"""Damaged files of systems that only name their data directory: real files, imagined processes."""

from pathlib import Path
from typing import Any

import pytest
from tests.control.nemesis.nemesis_fakes import FIVE, FakeSystem
from tests.control.run.loopback import LoopbackEnvironment

from labrys.control.environments.process import State
from labrys.control.nemesis.package import Outcome
from labrys.control.nemesis.storage.corrupt_minority import CorruptMinority
from labrys.control.nemesis.storage.corrupt_plan import CorruptOptions

pytestmark = pytest.mark.integration

OLD, NEW = b"old" * 100, b"new" * 200


class Database(FakeSystem):
    """Refuses to start when a file has anything but whole words."""

    def __init__(self, env: LoopbackEnvironment) -> None:
        super().__init__(env.nodes)
        self.env = env
        for node in env.nodes:
            (self.data(node) / "wal").mkdir(parents=True)
            (self.data(node) / "wal/1.log").write_bytes(OLD)
            (self.data(node) / "format").write_bytes(OLD)

    def data_dir(self, node: str) -> str:
        return f"{self.env.home(node)}/data"

    def data(self, node: str) -> Path:
        return Path(self.data_dir(node))

    def start(self, node: str) -> None:
        super().start(node)
        content = (self.data(node) / "wal/1.log").read_bytes().rstrip(b"\0")
        if content not in (OLD, NEW):
            self.states[node] = State.DEAD


@pytest.fixture
def system(tmp_path: Path) -> Database:
    env = LoopbackEnvironment(FIVE, tmp_path, print)
    env.provision()
    return Database(env)


def fault(system: Database, **options: Any) -> CorruptMinority:
    """Return the fault in a test that has begun, and has written to each log since."""
    package = CorruptMinority(system.env, system, CorruptOptions(**options))
    package.begin()
    assert {*system.states.values()} == {State.RUNNING}
    for node in system.env.nodes:
        (system.data(node) / "wal/1.log").write_bytes(NEW + bytes(5000))
    return package


def strike(package: CorruptMinority, turn: int = 0) -> Outcome:
    return package.apply(package.settle(package.plan(turn, "seed")))


def test_flipped_bit_is_in_a_file_that_the_test_wrote_and_its_node_stays_down(
    system: Database,
) -> None:
    package = fault(system, damages=("flip",), targets=(("n2",),), bits=(1,))
    seen = strike(package).observed["n2"]
    assert seen["file"].endswith("/data/wal/1.log")
    assert seen["changes"][0]["offset"] < len(NEW), "not in the room that is only reserved"
    assert seen["is_noticeable"] is True
    assert system.damaged == {"n2"}
    assert package.undo().done == {"n2": "refuses to start"}
    assert [node for node in FIVE if system.state(node) is State.DEAD] == ["n2"]


def test_old_file_is_the_one_that_was_there_when_the_test_began(system: Database) -> None:
    outcome = strike(fault(system, damages=("restore-old",), targets=(("n2",),)))
    assert (system.data("n2") / "wal/1.log").read_bytes() == OLD
    assert outcome.took_effect is True
    assert outcome.observed["n2"]["is_noticeable"] is False
    assert system.state("n2") is State.RUNNING


@pytest.mark.parametrize("turn", range(3))
@pytest.mark.parametrize("damage", ["stale-block", "misplaced-block"])
def test_one_block_gets_its_old_content_or_that_of_another(system, damage, turn):
    package = fault(system, damages=(damage,), targets=(("n2",),), block_bytes=(100,))
    seen = strike(package, turn).observed["n2"]
    at, after = seen["offset"], (system.data("n2") / "wal/1.log").read_bytes()
    source = (
        OLD.ljust(len(NEW), b"\0")[at:] if damage == "stale-block" else NEW[seen["from_offset"] :]
    )
    assert after == NEW[:at] + source[:100] + NEW[at + 100 :] + bytes(5000)
    assert after[: len(NEW)] != NEW
    assert seen["is_noticeable"] is False


def test_a_file_without_a_whole_block_is_not_damaged(system):
    outcome = strike(
        fault(system, damages=("stale-block",), targets=(("n2",),), block_bytes=(600,))
    )
    assert (outcome.took_effect, outcome.done) == (False, {"n2": "nothing to damage"})


def test_only_files_of_the_given_names_are_damaged(system: Database) -> None:
    package = fault(system, damages=("truncate",), targets=(("n2",),), files=("form*",))
    assert strike(package).observed["n2"]["file"].endswith("/data/format")
    package = fault(system, damages=("truncate",), targets=(("n3",),), files=("*.none",))
    outcome = strike(package)
    assert (outcome.took_effect, outcome.done) == (False, {"n3": "nothing to damage"})
    assert system.damaged == {"n2"}


def test_no_more_than_a_minority_is_damaged_in_a_run(system: Database) -> None:
    package = fault(system, damages=("flip",), targets=("one", "leader", "minority"))
    for turn in range(8):
        strike(package, turn)
    assert len(system.damaged) == 2
    planned = package.settle({"damage": "flip", "targets": "named", "nodes": [*FIVE]})
    assert {*planned.targets} == system.damaged
    assert "left out: only a minority is damaged in a run" in planned.plan["note"]


def test_beyond_the_limits_every_node_may_be_damaged(system: Database) -> None:
    strike(fault(system, damages=("flip",), targets=("all",), beyond=True))
    assert system.damaged == {*FIVE}


def test_copies_are_removed_at_the_end(system: Database) -> None:
    package = fault(system)
    assert len([*Path(system.env.home("n1")).iterdir()]) == 2
    package.tear_down()
    assert [*Path(system.env.home("n1")).iterdir()] == [system.data("n1")]
