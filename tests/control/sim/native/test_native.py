"""C programs on the native kernel: what no comparison with Linux shows."""

import marshal
import os
import select
import signal
import socket
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from errno import EROFS
from pathlib import Path

import pytest
from tests.control.sim.programs.simulated_program import SimulatedProgram

from labrys.control.errors import ClusterError
from labrys.control.nemesis import shim
from labrys.control.nemesis.disks import volume
from labrys.control.sim.native import build, process
from labrys.control.systems.install import packages

SYS_FCNTL = 72
SYS_TUXCALL = 184


def compiled(folder: Path, *flags: str) -> Path:
    path = folder / "probe"
    source = Path(__file__).with_name("probe.c")
    path.write_bytes(shim.compile_c(source, "-pthread", "-mrdrnd", "-mrdseed", *flags))
    path.chmod(0o755)
    return path


@pytest.fixture(scope="module")
def probe(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return compiled(tmp_path_factory.mktemp("native"))


@contextmanager
def running(probe: Path, name: str, seed: int = 1) -> Iterator[SimulatedProgram]:
    with SimulatedProgram(probe.parent, "", seed=seed) as simulated:
        simulated.machine().start([str(probe), name], {}, process.NativeProcess)
        simulated.world.sleep(1)
        yield simulated


def output(probe: Path, name: str, seed: int = 1) -> list[str]:
    with running(probe, name, seed) as simulated:
        return simulated.output()


class BareKernel:
    """The kernel with this test in the place of labrys."""

    def __init__(self, probe: Path, name: str, seed: int = 1) -> None:
        self.door, theirs = socket.socketpair()
        with theirs:
            self.real = subprocess.Popen(
                [build.kernel()], stdin=theirs, stdout=subprocess.PIPE, start_new_session=True
            )
        home = str(probe.parent)
        wish = {"node": "n1", "host": "127.0.0.1", "hosts": {}, "home": home, "data": ""}
        wish |= {"mono_ns": 0, "wall_ns": 0, "random": seed, "environ": {}, "asks": False}
        self._send(build.first_frame(wish, [str(probe), name], home, build.Schedule()))

    def __enter__(self) -> "BareKernel":
        return self

    def __exit__(self, *_: object) -> None:
        self.door.close()
        with suppress(ProcessLookupError):
            os.killpg(self.real.pid, signal.SIGKILL)
        self.real.communicate()

    def _send(self, frame: bytes) -> None:
        self.door.sendall(len(frame).to_bytes(4, "little") + frame)

    def tell(self, now_ns: int, *events: tuple) -> None:
        self._send(marshal.dumps((now_ns, now_ns, list(events)), build.MARSHAL_VERSION))

    def turn(self) -> tuple[int, list[tuple]]:
        size = int.from_bytes(self.door.recv(5, socket.MSG_WAITALL)[:4], "little")
        return marshal.loads(self.door.recv(size, socket.MSG_WAITALL))

    def requests(self) -> list[tuple]:
        """All of them, until the program waits for ever."""
        until_ns, requests = self.turn()
        while until_ns >= 0:
            self.tell(until_ns, ("tick",))
            until_ns, more = self.turn()
            requests += more
        return requests


def requests_of(probe: Path, name: str, seed: int = 1) -> list[tuple]:
    with BareKernel(probe, name, seed) as bare:
        return bare.requests()


def printed(probe: Path, name: str, seed: int = 1) -> list[str]:
    texts = (each[1] for each in requests_of(probe, name, seed) if each[0] == "output")
    return b"".join(texts).decode().splitlines()


# ---- exactness ---------------------------------------------------------------------------------


@pytest.mark.parametrize(
    "name", ["chance", "spin", "spin_to_swap", "compute", "random_instructions"]
)
def test_only_the_seed_decides(probe: Path, name: str) -> None:
    assert output(probe, name) == output(probe, name) != output(probe, name, seed=2)


def test_a_loop_that_waits_and_counts_is_interrupted_and_that_is_told_once(probe: Path) -> None:
    (_, place), (word, text), end, *_ = requests_of(probe, "spin_and_count")
    assert place.startswith(b"labrys: interrupts a thread at ")
    assert (word, end) == ("inexact", ("output", b"done"))
    assert "no system call" in text


def test_random_instructions_succeed_on_core_0(probe: Path) -> None:
    assert printed(probe, "random_instructions")[0] == "3 0"


def test_bytes_that_only_look_like_rdrand_are_left_alone(probe: Path) -> None:
    assert requests_of(probe, "lookalikes") == [("output", b"f0c70f f0c70f\n")]


def test_rdrand_that_cannot_be_replaced_is_reported(tmp_path: Path) -> None:
    [(word, text)] = requests_of(compiled(tmp_path, "-DWITH_HIDDEN_RDRAND"), "nothing")
    assert word == "inexact"
    assert "rdrand" in text


def test_some_seeds_lose_an_update(probe: Path) -> None:
    losing = [seed for seed in range(60) if printed(probe, "race", seed) != ["10"]]
    assert 0 < len(losing) < 60
    assert printed(probe, "race", losing[0]) != ["10"]


def test_a_report_tells_the_digest_and_changes_nothing(probe: Path) -> None:
    def reports(name: str) -> list[list[tuple]]:
        with BareKernel(probe, name) as bare:
            bare.requests()
            found = []
            for _ in range(2):
                bare.tell(10**12, ("report",))
                found.append(bare.turn()[1])
            return found

    first, second = reports("race")
    assert [word for word, *_ in first] == ["digest"]
    assert first == second == reports("race")[0] != reports("lookalikes")[0]


# ---- wrong calls -------------------------------------------------------------------------------


def test_a_bad_pointer_fails_the_call_and_loses_nothing(probe: Path) -> None:
    assert printed(probe, "bad_pointers") == [*["EFAULT"] * 4, "ok"]


def test_asking_for_a_sandbox_is_no_unknown_call_that_would_excuse_a_crash(probe: Path) -> None:
    assert requests_of(probe, "ask_for_landlock") == [("output", b"ENOSYS"), ("output", b"\n")]


def test_an_unknown_call_or_command_is_told_once(probe: Path) -> None:
    missing = [each for each in requests_of(probe, "unknown") if each[0] == "missing"]
    assert missing == [("missing", SYS_TUXCALL), ("missing", SYS_FCNTL)]
    assert printed(probe, "unknown") == [
        *("ENOSYS", "labrys: fcntl with command 0x400 is not simulated", "EINVAL"),
        *("ENOSYS", "EINVAL"),
    ]


# ---- the disk and the network ------------------------------------------------------------------


def around_a_power_failure(probe: Path, name: str) -> tuple[bytes, bytes]:
    with running(probe, name) as simulated:
        machine = simulated.machine()
        machine.cut_power()
        machine.kill()
        with (machine.home / "file").open("rb") as file:
            before = file.read(10)
        machine.restore_power(volume.LOSE, "")
        return before, (machine.home / "file").read_bytes()


@pytest.mark.parametrize(
    "name",
    [
        *("append", "overwrite", "replace", "reserve", "punch"),
        *("map", "map_then_allow", "map_then_move", "read_into_map", "map_in_child"),
    ],
)
def test_a_power_failure_undoes_what_is_not_flushed(probe: Path, name: str) -> None:
    before, after = around_a_power_failure(probe, name)
    assert before != after == b"old"


@pytest.mark.parametrize("name", ["map_and_msync", "map_and_fsync", "write_through"])
def test_a_power_failure_keeps_what_is_flushed(probe: Path, name: str) -> None:
    assert around_a_power_failure(probe, name) == (b"new", b"new")


def test_a_read_only_disk_still_opens_files_for_reading(probe: Path) -> None:
    with SimulatedProgram(probe.parent, "") as simulated:
        machine = simulated.machine()
        machine.data_dir = f"{machine.inside}/data"
        machine.start([str(probe), "open_late"], {}, process.NativeProcess)
        simulated.world.sleep(1)
        machine.spoil({"mode": "readonly"})
        simulated.world.sleep(2)
        assert simulated.output() == ["0", "0", str(EROFS), str(EROFS)]


def test_a_flush_of_a_folder_is_told(probe: Path) -> None:
    with BareKernel(probe, "append") as bare:
        _, thread, *_ = bare.requests()[-1]
        bare.tell(0, ("operated", thread, 0))
        assert bare.requests()[-1][:4] == ("operate", thread, "F", probe.parent.stat().st_ino)


def test_a_sender_waits_for_a_late_reader(probe: Path) -> None:
    with SimulatedProgram(probe.parent, "", nodes=2) as simulated:
        reader, sender = simulated.machine("n1"), simulated.machine("n2")
        reader.start([str(probe), "read_late"], {}, process.NativeProcess)
        sender.start([str(probe), "send_much", reader.host], {}, process.NativeProcess)
        simulated.world.sleep(3)
        assert simulated.output("n2") == [f"full at {256 << 10}", f"sent {2 << 20}"]
        assert simulated.output("n1") == [f"read {2 << 20}, 0 wrong"]


# ---- ends --------------------------------------------------------------------------------------


@pytest.mark.parametrize("name", ["nothing", "count_for_ever", "child_counts_for_ever"])
def test_no_process_outlives_labrys(probe: Path, name: str) -> None:
    with BareKernel(probe, name) as bare:
        bare.door.close()
        assert bare.real.stdout is not None
        # Each process of the node has this pipe open, and none writes to it.
        assert select.select([bare.real.stdout], [], [], 30)[0]


def test_a_loop_that_counts_ends_the_run(probe: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(process, "BUSY_S", 1)
    with pytest.raises(ClusterError, match="computes without a system call"):
        output(probe, "child_counts_for_ever")


def test_many_that_want_the_kernel_at_once_compile_it_once(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    built = []

    def compile_slowly() -> bytes:
        built.append(select.select([], [], [], 0.05))
        return b"kernel"

    monkeypatch.setattr(packages, "cache", lambda: tmp_path)
    monkeypatch.setattr(build, "_compiled", compile_slowly)
    with ThreadPoolExecutor() as pool:
        found = set(pool.map(lambda _: build.kernel.__wrapped__().read_bytes(), range(4)))
    assert (found, len(built)) == ({b"kernel"}, 1)
