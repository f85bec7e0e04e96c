"""What a power failure leaves of the real files of a simulated node."""

import os
import random

import pytest

from labrys.control.nemesis.disks import volume
from labrys.control.sim.kernel.files import Files


@pytest.fixture
def home(tmp_path):
    return tmp_path / "home"


@pytest.mark.parametrize("compares", [False, True])
@pytest.mark.parametrize("unsynced", [volume.LOSE, volume.KEEP])
def test_a_file_survives_as_on_the_disk_of_real_nodes(tmp_path, compares, unsynced):
    for seed in range(150):
        rng, home = random.Random(seed), tmp_path / str(seed)
        files, path, disk = Files(home), home / "log", volume.Volume()
        model = disk.create(disk.root, b"log", 0o600, 0, 0)
        disk.write(model, 0, rng.randbytes(rng.choice((0, 9000))))
        model.sync()
        files.upload({"log": bytes(model.content)})
        files.begin_life(None, compares=compares)
        inode = path.stat().st_ino
        for _ in range(rng.randrange(1, 10)):
            old, at = bytes(model.content), rng.randrange(12_000)
            match rng.choice(
                ("write", "write", "resize", "flush", "fail", "pages", "dsync", "lost")
            ):
                case "write":
                    size = disk.write(model, at, rng.randbytes(rng.randrange(1, 3000)))
                    change = at, size, old[at : at + size]
                case "resize":
                    disk.resize(model, at := at * rng.choice((1, 9)))
                    change = at, 0, old[at:].rstrip(b"\0")
                # A comparison cannot see all that a write touches, nor each truncation.
                case "fail" | "pages" | "dsync" | "lost" if compares:
                    continue
                case "pages":
                    model.sync_pages(*(part := (at * 2, at * 2 + 5000)))
                    files.end_flush(inode, files.last, part=part)
                    continue
                case "dsync" | "lost" as kind:
                    size = disk.write(model, at, rng.randbytes(rng.randrange(1, 3000)))
                    path.write_bytes(model.content)
                    files.change(inode, len(old), at, size, old[at : at + size])
                    part = at, at + size
                    (model.fail_to_sync_pages if kind == "lost" else model.sync_pages)(*part)
                    files.end_flush(inode, files.last, fails=kind == "lost", part=part)
                    continue
                case kind:
                    (model.fail_to_sync if kind == "fail" else model.sync)()
                    if compares:
                        files.flush(inode, old)
                    else:
                        files.end_flush(inode, files.last, fails=kind == "fail")
                    continue
            path.write_bytes(model.content)
            if not compares:
                files.change(inode, len(old), *change)
        files.lose_unflushed(unsynced, "seed")
        assert path.read_bytes() == volume.surviving(model, unsynced, rng)[0], seed


def test_a_flush_covers_only_what_was_written_before_it_began(home):
    files = Files(home)
    files.begin_life(None, compares=False)
    (home / "log").write_bytes(b"before, during")
    inode = (home / "log").stat().st_ino
    files.change(inode, 0, 0, 6, b"")
    began = files.last
    files.change(inode, 6, 6, 8, b"")
    files.end_flush(inode, began)
    assert files.lose_unflushed(volume.LOSE, "")["lost_bytes"] == 8
    assert (home / "log").read_bytes() == b"before"


@pytest.mark.parametrize(
    ("damage", "left"), [(None, b"old"), (b"oXd new", b"oXd new"), (b"o", b"o")]
)
def test_a_kill_flushes_nothing_but_damage_after_it_is_durable(home, damage, left):
    files = Files(home)
    files.upload({"log": b"old"})
    files.begin()
    (home / "log").write_bytes(b"old new")
    files.end_life()
    if damage:
        (home / "log").write_bytes(damage)
    files.begin()
    files.lose_unflushed(volume.LOSE, "")
    assert (home / "log").read_bytes() == left


def watched(home, rule):
    files = Files(home)
    files.upload({"data/a/state": b"old", "data/b/other": b"other"})
    files.keep_names(rule)
    files.begin_life(home / "data", compares=False)
    return files


def tree(home):
    found = (path for path in (home / "data").rglob("*") if path.is_file())
    return {str(path.relative_to(home / "data")): path.read_text() for path in found}


@pytest.mark.parametrize(
    ("rule", "flushed", "state"),
    [
        (volume.POSIX, "a", "new"),
        (volume.POSIX, "b", "old"),
        (volume.POSIX, "a/state", "old"),
        (volume.JOURNAL, "a/state", "new"),
        (volume.JOURNAL, "b/other", "old"),
        (volume.JOURNAL, None, "old"),
    ],
)
def test_a_rename_needs_the_flush_that_the_rule_names(home, rule, flushed, state):
    files = watched(home, rule)
    (home / "data/a/new").write_text("new")
    os.rename(home / "data/a/new", home / "data/a/state")
    if flushed:
        files.end_flush((home / "data" / flushed).stat().st_ino, 0)
    facts = files.lose_unflushed(volume.LOSE, "")
    assert tree(home) == {"a/state": state, "b/other": "other"}
    assert facts["lost_names"] == (state == "old")
    assert facts.get("names_a_journal_keeps", 0) == ((rule, flushed) == (volume.POSIX, "a/state"))


@pytest.mark.parametrize("flushed", ["a", "b"])
def test_a_rename_between_folders_is_atomic(home, flushed):
    files = watched(home, volume.POSIX)
    os.rename(home / "data/a/state", home / "data/b/state")
    files.end_flush((home / "data" / flushed).stat().st_ino, 0)
    files.lose_unflushed(volume.LOSE, "")
    assert tree(home) == {"b/state": "old", "b/other": "other"}


@pytest.mark.parametrize("by_program", [True, False])
def test_a_removed_folder_comes_back_unless_a_script_removed_it(home, by_program):
    files = watched(home, volume.JOURNAL)
    if not by_program:
        files.end_life()
    (home / "data/a/state").unlink()
    (home / "data/a").rmdir()
    files.lose_unflushed(volume.LOSE, "")
    assert ("a/state" in tree(home)) is by_program


class Program:
    """Changes the files in `data`, and reports that as one of the guests does."""

    def __init__(self, home, compares):
        self.files, self.data, self.compares = Files(home), home / "data", compares
        self.files.upload({"data/log": b"o" * 2048})
        self.files.keep_names(volume.JOURNAL)
        self.files.begin_life(self.data, compares=compares)

    def change(self, at, data=b""):
        """Write to the log, or without data set its size."""
        with (self.data / "log").open("r+b") as log:
            old, inode = log.read(), os.fstat(log.fileno()).st_ino
            if not self.compares:
                replaced = old[at : at + len(data)] if data else old[at:]
                self.files.change(inode, len(old), at, len(data), replaced)
            elif not data or at > len(old):
                self.files.note_jump(inode, len(old), at, len(data))
            log.seek(at)
            log.write(data) if data else log.truncate()

    def flush_folder(self):
        self.files.end_flush(self.data.stat().st_ino, self.files.last)


@pytest.mark.parametrize("compares", [False, True])
class TestWhatExt4AndXfsCanLeave:
    @pytest.fixture
    def fates(self, tmp_path, compares):
        def fates(steps, unsynced=volume.TEAR, seeds=40):
            found = []
            for seed in range(seeds):
                steps(program := Program(tmp_path / f"{unsynced}-{seed}", compares))
                program.files.lose_unflushed(unsynced, str(seed))
                found.append(tree(program.data.parent))
            return found

        return fates

    def test_a_file_never_ends_in_an_extension_or_a_hole(self, fates):
        def steps(program):
            program.change(8192)
            program.change(2048, b"n" * 1000)
            program.change(20_000, b"n" * 100)

        assert {len(each["log"]) for each in fates(steps)} == {2048, 8192, 20_100}

    def test_old_and_new_content_of_a_truncated_file_do_not_mix(self, fates):
        def steps(program):
            program.change(0)
            program.change(0, b"n" * 2048)

        logs = {each["log"] for each in fates(steps)}
        assert {"", "o" * 2048, "n" * 2048} < logs
        assert all(len({*log}) <= 1 for log in logs)

    @pytest.mark.parametrize("change", [(0,), (2048, b"n")])
    def test_a_size_survives_only_with_the_names_before_it(self, fates, change):
        def steps(program):
            (program.data / "snapshot").touch()
            program.change(*change)

        found = {("snapshot" in each, len(each["log"]) != 2048) for each in fates(steps)}
        assert (False, True) not in found
        assert {(False, False), (True, True)} <= found

    def test_a_durable_name_takes_the_size_along_but_not_the_data(self, fates):
        def steps(program):
            program.change(8192)
            program.change(2048, b"n" * 100)
            (program.data / "ready").touch()
            program.flush_folder()
            program.change(0)

        log = ("o" * 2048).ljust(8192, "\0")
        assert fates(steps, volume.LOSE, 1) == [{"log": log, "ready": ""}]
