"""What C programs see around a fault. No comparison with Linux can show it, since that has none."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from tests.control.sim.programs.simulated_program import SimulatedProgram

from labrys.control.nemesis import shim
from labrys.control.nemesis.disks import volume
from labrys.control.sim.native.process import NativeProcess
from labrys.control.sim.simulator import SECOND_NS


class Node:
    """A node that runs `under_faults.c`."""

    def __init__(self, program: Path, simulated: SimulatedProgram) -> None:
        self._program = program
        self.machine = simulated.machine()
        self.machine.data_dir = f"{self.machine.inside}/data"
        self.machine.files.upload({"data/other": b""})
        self.sleep = simulated.world.sleep
        self.output = simulated.output

    def run(self, how: str, seconds: float = 2) -> None:
        self.machine.start([str(self._program), how], {}, NativeProcess)
        self.sleep(seconds)

    def lose_power(self, unsynced: str) -> None:
        self.machine.cut_power()
        self.machine.kill()
        self.machine.restore_power(unsynced, "seed")


@pytest.fixture(scope="module")
def program(tmp_path_factory: pytest.TempPathFactory) -> Path:
    path = tmp_path_factory.mktemp("under_faults") / "program"
    path.write_bytes(shim.compile_c(Path(__file__).with_name("under_faults.c"), "-pthread"))
    path.chmod(0o755)
    return path


@pytest.fixture
def node(program: Path) -> Iterator[Node]:
    with SimulatedProgram(program.parent, "") as simulated:
        yield Node(program, simulated)


# ---- robust mutexes ---------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("how", "found"),
    [
        *((how, "EOWNERDEAD") for how in ("", "child", "busy_child", "priority", "exits")),
        ("unlocks", "ok"),
        ("plain", "ETIMEDOUT"),
    ],
)
def test_the_end_of_a_node_marks_its_robust_mutexes(node: Node, how: str, found: str) -> None:
    node.run(f"mutex {how}")
    node.machine.kill()
    node.run("mutex")
    assert node.output() == [found]


@pytest.mark.parametrize(("how", "found"), [("", "ETIMEDOUT"), ("in_memory", "EOWNERDEAD")])
def test_a_power_failure_marks_no_mutex_on_the_disk(node: Node, how: str, found: str) -> None:
    node.run(f"mutex {how}")
    node.lose_power(volume.KEEP)
    node.run(f"mutex {how}")
    assert node.output() == [found]


def test_a_power_failure_after_a_kill_can_lose_the_mark(node: Node) -> None:
    node.run("mutex")
    node.machine.kill()
    node.lose_power(volume.LOSE)
    node.run("mutex")
    assert node.output() == ["ETIMEDOUT"]


# ---- the wall clock ---------------------------------------------------------------------------

_WAITS = {"sleep": "ok", "futex": "ETIMEDOUT", "timerfd": "ok", "signal": "ok"}
"""With what each one ends."""


@pytest.mark.parametrize("wait", _WAITS)
@pytest.mark.parametrize(("jump_s", "left_s"), [(-60, 68), (5, 3), (60, 0)])
def test_a_wait_for_a_time_of_day_follows_a_jump(
    node: Node, wait: str, jump_s: int, left_s: int
) -> None:
    node.run(f"wait {wait}")
    node.sleep(0.5)
    node.machine.clock.set({"wall_ns": jump_s * SECOND_NS})
    node.sleep(max(left_s - 1, 0))
    assert not (left_s and node.output())
    node.sleep(1)
    assert node.output() == [_WAITS[wait]]


@pytest.mark.parametrize(
    "how", ["sleep relative", "timerfd relative cancel", "signal relative", "futex monotonic"]
)
def test_other_waits_ignore_a_jump(node: Node, how: str) -> None:
    node.run(f"wait {how}")
    node.machine.clock.set({"wall_ns": 60 * SECOND_NS})
    node.sleep(7)
    assert not node.output()
    node.sleep(2)
    assert node.output() == [_WAITS[how.split()[0]]]


@pytest.mark.parametrize(
    ("wrong", "seen"),
    [
        ({"wall_ns": -SECOND_NS}, ["ECANCELED"]),
        ({"strobe_ns": SECOND_NS, "strobe_half_ns": 3 * SECOND_NS}, ["ECANCELED"] * 2),
        ({"wall_drift": -0.1}, []),
    ],
)
def test_a_timerfd_can_report_each_jump(
    node: Node, wrong: dict[str, float], seen: list[str]
) -> None:
    node.run("wait timerfd cancel")
    node.machine.clock.set(wrong)
    node.sleep(12)
    assert node.output() == [*seen, "ok"]


# ---- files; `test_disk.py` has the rest -------------------------------------------------------


def test_an_asynchronous_write_flushes_only_its_page(node: Node) -> None:
    node.machine.files.upload({"data/file": bytes(2 * volume.PAGE_BYTES)})
    node.run("submit")
    node.lose_power(volume.LOSE)
    assert (node.machine.home / "data/file").read_bytes()[:: volume.PAGE_BYTES] == b"\0b"


def test_direct_transfers_must_be_aligned_as_on_ext4(node: Node) -> None:
    node.run("direct")
    assert node.output() == ["ok", *["EINVAL"] * 5, "ok", "ok", "ok", "EINVAL"]
