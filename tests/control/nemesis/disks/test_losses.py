"""What each of the three disks says that a power failure took, beside what it did take."""

import os
import random
from pathlib import Path

import msgspec
import pytest

from labrys.checkers.run.facts.losses import FileLoss
from labrys.control.nemesis.disks import losses as _losses
from labrys.control.nemesis.disks import volume
from labrys.control.sim.kernel.files import Files
from labrys.control.sim.raftkv.disk import SimDisk


class OnVolume:
    """The disk of real nodes."""

    def __init__(self, folder):
        self.disk = volume.Volume()

    def write(self, name, at, data):
        root = self.disk.root
        file = root.names.get(name.encode()) or self.disk.create(root, name.encode(), 0o600, 0, 0)
        self.disk.write(file, at, data)

    def truncate(self, name, size):
        self.disk.resize(self.disk.root.names[name.encode()], size)

    def rename(self, old, new):
        self.disk.rename(self.disk.root, old.encode(), self.disk.root, new.encode())

    def remove(self, name):
        self.disk.unlink(self.disk.root, name.encode())

    def flush(self):
        self.disk.sync_all()

    def lose(self, unsynced="lose", seed=""):
        return self.disk.power_failure(unsynced, seed)

    def read(self, name):
        return bytes(self.disk.root.names[name.encode()].content)


class InFiles:
    """That of simulated programs."""

    def __init__(self, folder):
        self.home = folder / "home"
        self.files = Files(self.home)
        self.files.keep_names(volume.JOURNAL)
        self.files.begin_life(self.home, compares=True)

    def write(self, name, at, data):
        (self.home / name).touch()
        with (self.home / name).open("r+b") as file:
            os.pwrite(file.fileno(), data, at)

    def truncate(self, name, size):
        os.truncate(self.home / name, size)

    def rename(self, old, new):
        (self.home / old).rename(self.home / new)

    def remove(self, name):
        (self.home / name).unlink()

    def flush(self):
        self.files.flush_all()

    def lose(self, unsynced="lose", seed=""):
        return self.files.lose_unflushed(unsynced, seed)

    def read(self, name):
        return (self.home / name).read_bytes()


class OfRaftKv:
    """It only appends."""

    def __init__(self, folder):
        self.disk = SimDisk()

    def write(self, name, at, data):
        is_new = Path(name) not in self.disk.names_now
        (self.disk.create if is_new else self.disk.open)(Path(name)).append(data)

    def rename(self, old, new):
        self.disk.rename(Path(old), Path(new))

    def remove(self, name):
        self.disk.remove(Path(name))

    def flush(self):
        self.disk.flush_all()

    def lose(self):
        return self.disk.after_power_failure("lose", "")[1]


def losses(facts):
    return msgspec.convert(facts.get(_losses.FILES, {}).get("first", []), list[FileLoss])


def said(disk):
    return [loss.in_words() for loss in losses(disk.lose())]


@pytest.mark.parametrize("kind", [OnVolume, InFiles, OfRaftKv])
def test_each_disk_names_the_files_that_lost_their_end_or_their_name(kind, tmp_path):
    disk = kind(tmp_path)
    for name in ("log", "state", "removed", "sound", "was"):
        disk.write(name, 0, b"old\n")
    disk.flush()
    disk.write("log", 4, b"put k 1\n")
    disk.write("new", 0, b"12")
    disk.write("state.tmp", 0, b"newer\n")
    disk.rename("state.tmp", "state")
    disk.rename("was", "renamed")
    disk.remove("removed")
    assert said(disk) == [
        r"log was cut from 12 bytes to 4; it lost 'put k 1\n'",
        "new (2 bytes) is gone; its name was not flushed",
        "removed (4 bytes) is back; its removal was not flushed",
        "renamed (4 bytes) is gone; the rename from was was not flushed",
        "state reverted to the earlier file with that name (4 bytes); its replacement was not "
        "flushed",
    ]


@pytest.mark.parametrize("kind", [OnVolume, InFiles])
def test_writes_and_truncations_far_inside_a_file_are_placed(kind, tmp_path):
    disk = kind(tmp_path)
    disk.write("pages", 100_000, b"end")
    disk.write("term", 0, b"41")
    disk.flush()
    disk.write("pages", 70_000, b"\x01\x02\xff")
    disk.truncate("term", 0)
    assert said(disk) == [
        "pages lost writes between the bytes 70000 and 70003; it has zeros in place of hex 0102ff",
        "term has 2 bytes again; its truncation to 0 bytes was not flushed",
    ]


@pytest.mark.parametrize("kind", [OnVolume, InFiles])
@pytest.mark.parametrize("unsynced", volume.UNSYNCED)
def test_a_loss_is_exactly_the_difference(kind, unsynced, tmp_path):
    for seed in range(25):
        (folder := tmp_path / str(seed)).mkdir()
        rng, disk = random.Random(seed), kind(folder)
        disk.write("log", 0, rng.randbytes(9000))
        disk.flush()
        for _ in range(rng.randrange(3)):
            disk.write("log", rng.choice((len(disk.read("log")), 5000)), rng.randbytes(1500))
        before = disk.read("log")
        found = losses(disk.lose(unsynced, str(seed)))
        after = disk.read("log")
        assert bool(found) is (before != after), seed
        differing = [
            at for at, pair in enumerate(zip(before, after, strict=False)) if len({*pair}) > 1
        ]
        for loss in found:
            assert (loss.size, loss.left) == (len(before), len(after)), seed
            assert before[loss.low or loss.left :].startswith(loss.lost.encode("latin-1")), seed
            assert before.endswith(loss.last.encode("latin-1")), seed
            expected = ("changed", differing[0], differing[-1] + 1) if differing else ("cut", 0, 0)
            assert (loss.what, loss.low, loss.high) == expected, seed


def test_of_a_long_loss_both_ends_are_shown_and_of_many_files_the_first(tmp_path):
    disk = OnVolume(tmp_path)
    disk.write("a", 0, b"")
    disk.flush()
    disk.write("a", 0, "".join(f"schlüssel {number}\n" for number in range(100)).encode())
    for number in range(30):
        disk.write(f"b{number}", 0, b"x")
    facts = disk.lose()
    words = losses(facts)[0].in_words()
    assert words.startswith(r"a was cut from 1390 bytes to 0; it lost 'schlüssel 0\n")
    assert words.endswith(r"schlüssel 99\n'")
    assert (len(losses(facts)), facts[_losses.FILES]["more"]) == (20, 11)
