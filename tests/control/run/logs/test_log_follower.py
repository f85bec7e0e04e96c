"""However a log is rotated, each of its new lines is copied exactly once."""

import gzip
import os
import random
import shutil

import pytest

from labrys.control.run.logs.log_follower import Follower, Marks

LZ4 = b"\x04\x22\x4d\x18 unreadable"


class Rig:
    """A folder with `db.log`, and a follower that looks only when it is told to."""

    def __init__(self, folder, pattern="db.log*", **options):
        self.folder, self.log, self.life = folder, folder / "db.log", (1, False)
        self.patterns = [f"{folder}/{pattern}"]
        marks = Marks("# start", "# gap: ", "# left out: ")
        self.follower = Follower(
            lambda: self.patterns, f"{folder}/copies", lambda: self.life, marks, **options
        )
        self.look = self.follower.look

    def add(self, *lines):
        with self.log.open("a") as log:
            log.writelines(f"{line}\n" for line in lines)

    def rename(self):
        for number in (2, 1):
            if (old := self.folder / f"db.log.{number}").exists():
                old.rename(self.folder / f"db.log.{number + 1}")
        self.log.rename(self.folder / "db.log.1")

    def copy_and_truncate(self):
        shutil.copyfile(self.log, self.folder / "db.log.1")
        self.log.write_bytes(b"")

    def compress(self):
        (self.folder / "db.log.1.gz").write_bytes(gzip.compress(self.log.read_bytes()))
        self.log.unlink()

    def lines(self):
        self.look(is_last=True)
        self.follower.close()
        copies = sorted(self.folder.glob("copies/*"))
        return [line for copy in copies for line in copy.read_text().splitlines()]

    def own_lines(self):
        return [line for line in self.lines() if not line.startswith("# start")]


@pytest.mark.parametrize("rotate", [Rig.rename, Rig.copy_and_truncate, Rig.compress])
@pytest.mark.parametrize("pattern", ["db.log", "db.log*"])
@pytest.mark.parametrize("keeps_open", [True, False])
def test_a_rotation_hides_and_repeats_no_line(tmp_path, rotate, pattern, keeps_open):
    rig, rng, written = Rig(tmp_path, pattern, keeps_open=keeps_open), random.Random(1), []
    rig.add("from an earlier run")
    rig.follower.skip(rig.patterns)
    for _ in range(8):
        for is_seen in (True, True, True, rng.random() < 0.5):
            count = rng.choice([1, 3, 300])
            written += (new := [f"line {len(written) + n} of this run" for n in range(count)])
            rig.add(*new)
            if is_seen:
                rig.look(is_thorough=True)
        rotate(rig)
        rig.look(is_thorough=rng.random() < 0.5)
    assert sorted(rig.own_lines()) == sorted(written)


def test_a_file_that_is_rotated_before_the_first_look_is_found(tmp_path):
    rig = Rig(tmp_path, "db.log")
    rig.add("one")
    rig.rename()
    (tmp_path / "db.log.lock").write_text("another file\n")
    assert rig.own_lines() == ["one"]


def test_a_removed_file_is_read_to_its_end(tmp_path):
    rig = Rig(tmp_path)
    rig.add("one")
    rig.look()
    rig.add("two")
    rig.log.unlink()
    assert rig.own_lines() == ["one", "two"]


@pytest.mark.parametrize("is_busy", [True, False])
def test_a_truncation_without_a_copy_is_a_gap_if_the_file_was_busy(tmp_path, is_busy):
    rig = Rig(tmp_path)
    for number in range(4):
        rig.add(f"line {number}")
        rig.look()
    if not is_busy:
        rig.look()
    rig.log.write_text("anew\n")
    lines = rig.own_lines()
    assert {"line 3", "anew"} <= {*lines}
    assert any(line.startswith("# gap") for line in lines) is is_busy


def test_what_a_power_failure_leaves_is_not_taken_for_lines_of_the_next_process(tmp_path):
    rig = Rig(tmp_path)
    rig.add("kept", "lost")
    rig.life = 1, True
    rig.look()
    rig.log.write_bytes(b"kept\n\0\0")
    rig.look()
    rig.life = 2, False
    rig.add("next")
    assert rig.lines() == ["# start: life=1", "kept", "lost", "# start: life=2", "next"]


def test_a_process_that_rewrites_its_log_and_ends_at_once_is_heard(tmp_path):
    rig = Rig(tmp_path)
    rig.add("the first process")
    rig.life = 1, True
    rig.look()
    rig.life = 2, True
    rig.log.write_text("the second\n")
    assert rig.own_lines() == ["the first process", "the second"]


@pytest.mark.parametrize(("read_s", "expected"), [(1, ["crash"]), (2, [])], ids=["write", "touch"])
def test_the_same_lines_as_in_an_earlier_run_are_new_if_they_are_written(
    tmp_path, read_s, expected
):
    rig = Rig(tmp_path)
    rig.add("crash")
    rig.follower.skip(rig.patterns)
    os.utime(rig.log, (read_s, 2))
    assert rig.own_lines() == expected


def test_a_new_log_is_not_taken_for_an_older_part_with_the_same_lines(tmp_path):
    rig = Rig(tmp_path)
    (tmp_path / "db.log.1").write_text("crash\n")
    rig.follower.skip(rig.patterns)
    rig.add("crash")
    assert rig.own_lines() == ["crash"]


def test_a_file_with_reserved_room_is_followed(tmp_path):
    rig = Rig(tmp_path)
    rig.log.write_bytes(bytes(10_000))
    with rig.log.open("r+b", buffering=0) as log:
        for line in (b"one\n", b"two\n"):
            rig.look(is_thorough=True)
            log.write(line)
    assert rig.own_lines() == ["one", "two"]


@pytest.mark.parametrize(("was_rotated", "mark"), [(True, "# left out"), (False, "# gap")])
def test_an_unreadable_file_is_a_gap_unless_it_was_seen_before(tmp_path, was_rotated, mark):
    rig = Rig(tmp_path)
    rig.add("one")
    rig.look()
    if was_rotated:
        rig.log.unlink()
    (tmp_path / "db.log.1.lz4").write_bytes(LZ4)
    assert rig.own_lines() == [
        "one",
        f"{mark}: db.log.1.lz4 is compressed with lz4, which labrys cannot unpack",
    ]


def rotate_to(rig, name):
    (path := rig.folder / name).parent.mkdir(parents=True, exist_ok=True)
    if name.endswith(".gz"):
        path.write_bytes(gzip.compress(rig.log.read_bytes()))
        rig.log.unlink()
    else:
        rig.log.rename(path)
    rig.add()


@pytest.mark.parametrize("keeps_open", [True, False])
@pytest.mark.parametrize("burst", [1, 3])
@pytest.mark.parametrize(
    "name",
    [
        *("archive/db.log.{}", "old/2031/db-{}.log.gz", "../archive/db.log.{}", "part-{}.txt"),
        *("db-2031-05-06.{}.log", "db.{}.log", "db_{}.log.gz"),
    ],
)
def test_parts_with_other_names_or_folders_are_all_read(tmp_path, name, burst, keeps_open):
    (folder := tmp_path / "logs").mkdir()
    rig, written = Rig(folder, "db.log", keeps_open=keeps_open), []
    rig.add("from an earlier run")
    rotate_to(rig, name.format(0))
    rig.follower.skip(rig.patterns)
    (folder / "db-audit.log").write_text("another log\n")
    for is_seen in ([True] * 4 + [False] * burst) * 3:
        written.append(f"line {len(written)}")
        rig.add(written[-1])
        if is_seen:
            rig.look()
        else:
            rotate_to(rig, name.format(len(written)))
    assert sorted(rig.own_lines()) == sorted(written)


@pytest.mark.parametrize("name", ["archive/db.log.1", "db-2031-05-06.1.log"])
def test_a_part_is_found_by_its_name_if_no_look_has_seen_its_lines(tmp_path, name):
    rig = Rig(tmp_path, "db.log", keeps_open=False)
    for other in ("tool/db.log", "tool/db.log.1", "db-2.log"):
        rig.add("another log")
        rotate_to(rig, other)
    rig.add("one")
    rotate_to(rig, name)
    assert rig.own_lines() == ["one"]
