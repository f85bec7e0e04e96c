"""Which writes are durable, and which ones fit on a full disk: as on Linux, on both guests."""

import os
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from tests.control.sim.programs.simulated_program import PROGRAM, SimulatedProgram

from labrys.control.nemesis.disks import volume
from labrys.control.sim.native.process import NativeProcess

PAGE = volume.PAGE_BYTES
_FULL = {"mode": "full", "room_bytes": 0}
_RUNS_STEPS = """
    import ctypes, errno, mmap, os, sys, time
    from os import *

    PAGE, KEEP_SIZE, PUNCH_HOLE, ZERO_RANGE = 4096, 1, 2, 16

    def fallocate(file, mode, at, size):
        call = ctypes.CDLL(None, use_errno=True).fallocate
        if call(file, mode, ctypes.c_long(at), ctypes.c_long(size)):
            raise OSError(ctypes.get_errno(), "")

    def new(name, flags=0):
        return open(f"data/{name}", O_RDWR | O_CREAT | flags)

    exec(sys.argv[1])
    time.sleep(2)
    for step in sys.argv[2:]:
        try:
            print(eval(step), flush=True)
        except OSError as error:
            print(errno.errorcode[error.errno], flush=True)
    time.sleep(99)
    """


class Node:
    """A node that prepares its files, and later prints the result of each step."""

    def __init__(self, simulated: SimulatedProgram, is_native: bool) -> None:
        self.is_native = is_native
        self.machine = simulated.machine()
        self.machine.data_dir = f"{self.machine.inside}/data"
        self.machine.files.upload({"data/other": b""})
        self._simulated = simulated
        if not is_native:
            simulated.env.begin([])

    def run(self, first: str, fault: dict[str, Any] | None = None, *steps: str) -> list[str]:
        before = len(self._simulated.output())
        if self.is_native:
            argv = [sys.executable, "-S", "-B", PROGRAM, first, *steps]
            self.machine.start(argv, {}, NativeProcess)
        else:
            self.machine.start([PROGRAM, first, *steps], {})
        self._simulated.world.sleep(1)
        if fault is not None:
            self.machine.spoil(fault)
        self._simulated.world.sleep(2)
        return self._simulated.output()[before:]

    def check(self, first: str, fault: dict[str, Any] | None, steps: dict[str, object]) -> None:
        seen = self.run(first, fault, *steps)
        assert dict(zip(steps, seen, strict=False)) == {s: str(v) for s, v in steps.items()}, seen

    def lose_power(self) -> dict[str, bytes]:
        """Return the first byte of each page of each file."""
        self.machine.cut_power()
        self.machine.kill()
        self.machine.restore_power(volume.LOSE, "seed")
        files = (self.machine.home / "data").iterdir()
        return {path.name: path.read_bytes()[::PAGE] for path in files if path.name != "other"}


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """One for all tests, so that they share a zygote."""
    return tmp_path_factory.mktemp("system")


@pytest.fixture(params=["python", "native"])
def node(folder: Path, request: pytest.FixtureRequest) -> Iterator[Node]:
    with SimulatedProgram(folder, _RUNS_STEPS) as simulated:
        yield Node(simulated, request.param == "native")


# ---- flushes of some pages --------------------------------------------------------------------


def test_a_flush_of_a_write_or_a_range_covers_only_its_pages(node: Node) -> None:
    ways = {
        "dsync": "pwrite(new(name, O_DSYNC), b'!', PAGE + 9)",
        "sync": "lseek(again := new(name, O_SYNC), PAGE + 9, 0); write(again, b'!')",
        "rwf_dsync": "pwritev(file, [b'!'], PAGE + 9, RWF_DSYNC)",
        "rwf_sync": "pwritev(file, [b'!'], PAGE + 9, RWF_SYNC)",
        "msync": "mmap.mmap(file, 0).flush(PAGE, 1)",
        "msync_at_offset": "mmap.mmap(file, PAGE, offset=PAGE).flush()",
        "across": "pwrite(new(name, O_DSYNC), b'!B', PAGE - 1)",
        "whole": "fdatasync(file)",
    }
    if not hasattr(os, "RWF_DSYNC"):  # This Python was built for an older C library.
        del ways["rwf_dsync"], ways["rwf_sync"]
    node.machine.files.upload({f"data/{name}": b"-" * 3 * PAGE for name in ways})
    change = "file = new(name); [pwrite(file, b'ABC'[at:][:1], at * PAGE) for at in range(3)]"
    assert not node.run("\n".join(f"name = {n!r}; {change}; {way}" for n, way in ways.items()))
    assert node.lose_power() == dict.fromkeys(ways, b"-B-") | {"across": b"AB-", "whole": b"ABC"}


def test_a_flush_of_some_pages_keeps_the_size_that_linux_keeps(node: Node) -> None:
    ways = {
        "log": "log = new(name, O_DSYNC | O_APPEND); write(log, b'A' * PAGE); pwrite(log, b'B', 0)",
        "mark": "write(file, b'A' * 3 * PAGE); pwrite(new(name, O_DSYNC), b'B', 0)",
        "end": "write(file, b'A' * 2 * PAGE); pwrite(new(name, O_DSYNC), b'B', 2 * PAGE)",
        "extended": "ftruncate(file, 3 * PAGE); pwrite(new(name, O_DSYNC), b'B', 0)",
        "reserved": "posix_fallocate(file, 0, 2 * PAGE); pwrite(new(name, O_DSYNC), b'B', 0)",
    }
    assert not node.run("\n".join(f"name = {n!r}; file = new(name); {w}" for n, w in ways.items()))
    assert node.lose_power() == {
        **{"log": b"AB", "mark": b"B", "end": b"\0\0B"},
        **{"extended": b"B\0\0", "reserved": b"B\0"},
    }


def test_a_failed_flush_of_a_write_loses_only_its_pages(node: Node) -> None:
    node.machine.files.upload({"data/file": b"-" * 2 * PAGE})
    steps = {"pwrite(new('file', O_DSYNC), b'B', PAGE)": "EIO", "fsync(file)": None}
    node.check("file = new('file'); write(file, b'A')", {"mode": "lost-flush"}, steps)
    assert node.lose_power() == {"file": b"A-"}


# ---- room -------------------------------------------------------------------------------------


def test_a_full_disk_takes_writes_only_where_there_is_room(node: Node) -> None:
    first = (
        "fallocate(kept := new('kept'), KEEP_SIZE, 0, 2 * PAGE);"
        "fallocate(later := new('later'), 0, PAGE, PAGE);"
        "posix_fallocate(posix := new('posix'), 0, PAGE);"
        "ftruncate(sparse := new('sparse'), 3 * PAGE); pwrite(sparse, b'a', PAGE);"
        "write(zeros := new('zeros'), bytes(2 * PAGE));"
        "fallocate(zeros, PUNCH_HOLE | KEEP_SIZE, PAGE, PAGE);"
        "fallocate(cut := new('cut'), KEEP_SIZE, 0, PAGE); ftruncate(cut, 0);"
        "posix_fallocate(new('anew'), 0, PAGE); anew = new('anew', O_TRUNC)"
    )
    steps = {
        "write(kept, bytes(3 * PAGE))": 2 * PAGE,
        "write(kept, b'a')": "ENOSPC",
        "pwrite(later, b'a', PAGE)": 1,
        "pwrite(later, b'a', 0)": "ENOSPC",
        "write(posix, bytes(PAGE))": PAGE,
        "write(sparse, b'a')": "ENOSPC",
        "pwrite(sparse, bytes(2 * PAGE), PAGE)": PAGE,
        "ftruncate(sparse, 9 * PAGE)": None,
        "pwrite(zeros, b'a', 0)": 1,
        "pwrite(zeros, b'a', PAGE)": "ENOSPC",
        "write(cut, b'a')": "ENOSPC",
        "write(anew, b'a')": "ENOSPC",
        "fallocate(posix, 0, 0, PAGE)": None,
        "fallocate(posix, KEEP_SIZE, 0, PAGE + 1)": "ENOSPC",
        "posix_fallocate(sparse, 0, PAGE)": "ENOSPC",
    }
    node.check(first, _FULL, steps)


def test_reserved_room_outlasts_a_kill_and_a_power_failure(node: Node) -> None:
    node.run("fallocate(file := new('file'), KEEP_SIZE, 0, PAGE); fsync(file)")
    node.machine.kill()
    node.lose_power()
    node.check("", _FULL, {"write(new('file'), bytes(2 * PAGE))": PAGE})


def test_truncation_and_removal_give_room_back(node: Node) -> None:
    first = "log = new('log'); posix_fallocate(file := new('ballast'), 0, 3 * PAGE)"
    steps = {
        "ftruncate(file, 2 * PAGE)": None,
        "write(log, bytes(9 * PAGE))": PAGE,
        "close(file) or unlink('data/ballast')": None,
        "fallocate(log, KEEP_SIZE, PAGE, PAGE)": None,
        "write(new('another'), bytes(9 * PAGE))": PAGE,
        "write(log, bytes(8 * PAGE))": PAGE,
    }
    node.check(first, _FULL, steps)


@pytest.mark.parametrize(("mode", "error"), [("readonly", "EROFS"), ("error", "EIO")])
def test_a_broken_disk_refuses_changes_of_room(node: Node, mode: str, error: str) -> None:
    steps = (
        *("posix_fallocate(file, 0, 9)", "fallocate(file, KEEP_SIZE, 0, 9)"),
        *("fallocate(file, PUNCH_HOLE | KEEP_SIZE, 0, 9)", "ftruncate(file, 0)"),
    )
    first = "write(file := new('file'), b'abc')"
    fault = {"mode": mode, "operations": ["write"]}
    node.check(first, fault, {**dict.fromkeys(steps, error), "pread(file, 9, 0)": b"abc"})


@pytest.mark.parametrize("node", ["native"], indirect=True)
def test_a_range_of_zeros_is_reserved(node: Node) -> None:
    first = "write(file := new('file'), b'abc'); fallocate(file, ZERO_RANGE, 1, 2 * PAGE - 1)"
    steps = {
        "pread(file, 3, 0)": b"a\0\0",
        "pwrite(file, bytes(2 * PAGE), PAGE)": PAGE,
        "fallocate(file, ZERO_RANGE | KEEP_SIZE, 0, 3 * PAGE)": "ENOSPC",
    }
    node.check(first, _FULL, steps)
