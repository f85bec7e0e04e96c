"""The disk that forgets: what was flushed survives a power failure, the rest as it is told."""

import errno
import random
import time
from typing import Any

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from labrys.control.nemesis.disks.volume import (
    ALWAYS_TEAR,
    CAPACITY_BYTES,
    HOLES,
    JOURNAL,
    KEEP,
    LOSE,
    PAGE_BYTES,
    POSIX,
    SECTOR_BYTES,
    TEAR,
    UNSYNCED,
    Directory,
    File,
    Volume,
)

NAMES = (b"a", b"b", b"c")
_STEPS = st.lists(
    st.one_of(
        st.tuples(st.just("create"), st.sampled_from(NAMES)),
        st.tuples(
            st.just("write"),
            st.sampled_from(NAMES),
            st.integers(0, 3000),
            st.integers(1, 1500),
            st.integers(1, 255),
        ),
        st.tuples(st.just("resize"), st.sampled_from(NAMES), st.integers(0, 3000)),
        st.tuples(st.just("rename"), st.sampled_from(NAMES), st.sampled_from(NAMES)),
        st.tuples(st.just("unlink"), st.sampled_from(NAMES)),
        st.tuples(st.just("sync"), st.sampled_from(NAMES)),
        st.tuples(st.just("sync names")),
    ),
    max_size=30,
)


class Plain:
    """The same with copies of everything: what programs see, and what is durable."""

    def __init__(self) -> None:
        self.volume = Volume()
        self.now: dict[bytes, File] = {}
        self.durable_names: dict[bytes, File] = {}
        self.durable: dict[File, bytes] = {}
        self.resizes: list[tuple[File, int, int]] = []
        """The old and new sizes that are in the journal, like the names."""
        self.has_new_names = False
        """Whether the directory has changed. Only then does its flush commit the journal."""

    def do(self, step: tuple[Any, ...]) -> None:
        volume, root = self.volume, self.volume.root
        word, name, *more = (*step, b"a")[: max(2, len(step))]
        file = self.now.get(name)
        if word == "create" and file is None:
            made = self.now[name] = volume.create(root, name, 0o644, 0, 0)
            self.durable[made] = b""
            self.has_new_names = True
        elif word == "sync names":
            volume.sync_directory(root)
            if not self.has_new_names:
                return
            self.durable_names, self.has_new_names = dict(self.now), False
            for each, old, new in self.resizes:
                kept = self.durable[each]
                self.durable[each] = kept.ljust(new, b"\0") if new > old else kept[:new]
            self.resizes = []
        elif file is None:
            return
        elif word == "write":
            offset, size, byte = more
            data = bytes([byte]) * size
            before = bytes(file.content)
            assert volume.write(file, offset, data) == size
            padded = before.ljust(offset, b"\0")
            assert file.content == padded[:offset] + data + padded[offset + size :]
        elif word == "resize":
            self.resizes.append((file, file.size, more[0]))
            volume.resize(file, more[0])
        elif word == "rename":
            volume.rename(root, name, root, more[0])
            self.now[more[0]] = self.now.pop(name)
            self.has_new_names |= name != more[0]
        elif word == "unlink":
            volume.unlink(root, name)
            del self.now[name]
            self.has_new_names = True
        elif word == "sync":
            file.sync()
            self.durable[file] = bytes(file.content)
            self.resizes = [each for each in self.resizes if each[0] is not file]

    def played(self, steps: list[tuple[Any, ...]]) -> "Plain":
        for step in steps:
            self.do(step)
        return self


def contents(volume: Volume) -> dict[bytes, bytes]:
    return {
        name: bytes(node.content)
        for name, node in volume.root.names.items()
        if isinstance(node, File)
    }


@given(_STEPS)
def test_what_was_not_flushed_is_lost_and_nothing_else(steps: list[tuple[Any, ...]]) -> None:
    plain = Plain().played(steps)
    assert contents(plain.volume) == {name: bytes(f.content) for name, f in plain.now.items()}
    assert plain.volume.used_bytes == sum(file.room_bytes for file in plain.now.values())
    plain.volume.power_failure(LOSE, "seed")
    expected = {name: plain.durable[file] for name, file in plain.durable_names.items()}
    assert contents(plain.volume) == expected
    assert plain.volume.used_bytes == sum(map(len, expected.values()))


@given(_STEPS, st.sampled_from(UNSYNCED), st.integers(0, 9))
def test_what_was_flushed_is_never_lost(
    steps: list[tuple[Any, ...]], unsynced: str, seed: int
) -> None:
    plain = Plain().played(steps)
    before = contents(plain.volume)
    plain.volume.sync_all()
    facts = plain.volume.power_failure(unsynced, str(seed))
    assert contents(plain.volume) == before
    facts.pop("never_written", None)
    assert facts == {"lost_names": 0, "lost_bytes": 0, "torn_files": 0, "never_flushed": 0}


@pytest.mark.parametrize("is_written", [False, True])
def test_a_disk_says_if_nothing_was_written_since_the_test_began(is_written: bool) -> None:
    volume = Volume()
    file = File(2, 0o644, 0, 0)
    volume.write(file, 0, b"at the start")
    volume.begin_test()
    if is_written:
        volume.write(file, 0, b"later")
    assert ("never_written" in volume.power_failure("lose", "1")) is not is_written


@given(_STEPS)
def test_kept_is_all_as_it_was(steps: list[tuple[Any, ...]]) -> None:
    plain = Plain().played(steps)
    before = contents(plain.volume)
    plain.volume.power_failure(KEEP, "seed")
    assert contents(plain.volume) == before


def is_torn_well(found: bytes, old: bytes, new: bytes, unsynced: str) -> bool:
    """Whether a file has a part of the changes from `old` to `new`, in whole sectors."""
    size = len(found)
    low, high = sorted((len(old), len(new)))
    if not low <= size <= high or not (size in (low, high) or size % SECTOR_BYTES == 0):
        return False
    for start in range(0, size, SECTOR_BYTES):
        end = min(start + SECTOR_BYTES, size)
        either = {part[start:end].ljust(end - start, b"\0") for part in (old, new)}
        mixed = new[start:end] + old[start + len(new[start:end]) : end]
        if found[start:end] not in {*either, mixed}:
            return False
    is_appended = unsynced == TEAR and len(new) > len(old)
    return not is_appended or found[len(old) :] == new[len(old) : size]  # data before the size


@settings(max_examples=300)
@example(
    [("create", b"c"), ("sync names",), ("resize", b"c", 1), ("write", b"c", 0, 2, 1)], TEAR, 1
)
@given(_STEPS, st.sampled_from([TEAR, HOLES]), st.integers(0, 9))
def test_files_are_torn_at_the_borders_of_sectors_only(
    steps: list[tuple[Any, ...]], unsynced: str, seed: int
) -> None:
    plain = Plain().played(steps)
    plain.do(("sync names",))
    before = {name: ([plain.durable[f]], bytes(f.content)) for name, f in plain.now.items()}
    # Truncations and extensions that are still in the journal can survive without any data.
    for name, file in plain.now.items():
        olds = before[name][0]
        for _, _, size in (each for each in plain.resizes if each[0] is file):
            olds.append(olds[-1][:size].ljust(size, b"\0"))
    plain.volume.power_failure(unsynced, str(seed))
    for name, found in contents(plain.volume).items():
        olds, new = before[name]
        assert any(is_torn_well(found, old, new, unsynced) for old in olds), name


def test_every_fate_of_a_torn_file_is_met() -> None:
    fates = set()
    for seed in range(60):
        volume = Volume()
        file = volume.create(volume.root, b"log", 0o644, 0, 0)
        volume.write(file, 0, b"s" * 700)
        file.sync()
        volume.sync_directory(volume.root)
        volume.write(file, 700, b"n" * 2000)
        facts = volume.power_failure(TEAR, str(seed))
        found = contents(volume)[b"log"]
        assert found == (b"s" * 700 + b"n" * 2000)[: len(found)]
        assert facts["lost_bytes"] == 2700 - len(found)
        assert facts["torn_files"] == (700 < len(found) < 2700)
        fates.add(len(found))
    assert fates == {700, 1024, 1536, 2048, 2560, 2700}


@pytest.mark.parametrize(("added", "sizes"), [(2000, {1024, 1536, 2048, 2560}), (20, {700, 720})])
def test_always_tear_cuts_each_file_that_has_grown_into_another_sector(added, sizes) -> None:
    def size_after(seed: int) -> int:
        volume = Volume()
        file = volume.create(volume.root, b"log", 0o644, 0, 0)
        volume.write(file, 0, b"s" * 700)
        file.sync()
        volume.sync_directory(volume.root)
        volume.write(file, 700, b"n" * added)
        volume.power_failure(ALWAYS_TEAR, str(seed))
        return len(contents(volume)[b"log"])

    assert {*map(size_after, range(40))} == sizes


@pytest.mark.parametrize(("cut", "added"), [(1520, 2000), (0, 2000), (100, 1000)])
@pytest.mark.parametrize("unsynced", [TEAR, ALWAYS_TEAR])
def test_a_new_size_never_shows_what_was_cut_off_before_it(cut, added, unsynced) -> None:
    """A log that drops its torn end and goes on appending is not overwritten."""
    for seed in range(40):
        volume = Volume()
        file = volume.create(volume.root, b"log", 0o644, 0, 0)
        volume.write(file, 0, b"s" * 1536)
        volume.sync_all()
        volume.resize(file, cut)
        volume.write(file, cut, b"n" * added)
        volume.power_failure(unsynced, str(seed))
        found = contents(volume)[b"log"]
        assert len(found) == 1536 or (b"s" * cut + b"n" * added).startswith(found)


def test_the_same_seed_is_the_same_loss() -> None:
    def lost(seed: str) -> tuple[dict[str, int], dict[bytes, bytes]]:
        volume = Volume()
        for name in NAMES:
            volume.write(volume.create(volume.root, name, 0o644, 0, 0), 0, name * 5000)
        volume.sync_directory(volume.root)
        return volume.power_failure(HOLES, seed), contents(volume)

    assert lost("1") == lost("1")
    assert len({str(lost(str(seed))) for seed in range(9)}) > 3


def test_names_survive_in_their_order() -> None:
    seen = set()
    for seed in range(40):
        volume = Volume()
        root = volume.root
        draft = volume.create(root, b"draft", 0o644, 0, 0)
        draft.sync()
        volume.rename(root, b"draft", root, b"final")
        volume.create(root, b"later", 0o644, 0, 0)
        volume.power_failure(TEAR, str(seed))
        seen.add(frozenset(volume.root.names))
    assert seen == {
        frozenset(),
        frozenset({b"draft"}),
        frozenset({b"final"}),
        frozenset({b"final", b"later"}),
    }


def test_flushing_a_file_does_not_flush_its_name_and_a_name_not_its_content() -> None:
    volume = Volume()
    flushed = volume.create(volume.root, b"flushed", 0o644, 0, 0)
    volume.write(flushed, 0, b"x")
    flushed.sync()
    volume.power_failure(LOSE, "seed")
    assert volume.root.names == {}
    named = volume.create(volume.root, b"named", 0o644, 0, 0)
    volume.write(named, 0, b"x")
    volume.sync_directory(volume.root)
    assert volume.power_failure(LOSE, "seed")["lost_bytes"] == 1
    assert contents(volume) == {b"named": b""}


def test_a_directory_takes_along_what_its_names_rest_upon() -> None:
    volume = Volume()
    volume.names = POSIX
    left = volume.make_directory(volume.root, b"left", 0o755, 0, 0)
    right = volume.make_directory(volume.root, b"right", 0o755, 0, 0)
    volume.sync_directory(volume.root)
    volume.create(left, b"moved", 0o644, 0, 0)
    volume.rename(left, b"moved", right, b"moved")
    volume.create(left, b"other", 0o644, 0, 0)
    volume.sync_directory(right)
    volume.power_failure(LOSE, "seed")
    tree = {
        name: set(node.names)
        for name, node in volume.root.names.items()
        if isinstance(node, Directory)
    }
    assert tree == {b"left": set(), b"right": {b"moved"}}, "not in both, not in neither"


def test_removed_file_comes_back_if_the_removal_was_not_flushed() -> None:
    volume = Volume()
    file = volume.create(volume.root, b"old", 0o644, 0, 0)
    volume.write(file, 0, b"content")
    volume.sync_all()
    volume.unlink(volume.root, b"old")
    assert volume.used_bytes == 0
    volume.power_failure(LOSE, "seed")
    assert contents(volume) == {b"old": b"content"}
    assert volume.used_bytes == 7


def test_full_disk_takes_what_there_is_room_for_and_then_nothing() -> None:
    volume = Volume()
    assert volume.capacity_bytes == CAPACITY_BYTES
    file = volume.create(volume.root, b"log", 0o644, 0, 0)
    volume.capacity_bytes = 1000
    assert volume.write(file, 0, b"x" * 600) == 600
    assert volume.write(file, 600, b"y" * 600) == 400
    with pytest.raises(OSError, match="No space left") as refused:
        volume.write(file, 1000, b"z")
    assert refused.value.errno == errno.ENOSPC
    assert volume.write(file, 0, b"over") == 4, "what is there can be written again"
    volume.resize(file, 3 * PAGE_BYTES)
    with pytest.raises(OSError, match="No space left"):
        volume.write(file, PAGE_BYTES, b"into a hole")
    with pytest.raises(OSError, match="No space left"):
        volume.resize(file, 2 * CAPACITY_BYTES)
    volume.resize(file, 0)
    assert volume.write(file, 0, b"y" * 600) == 600


def test_nodes_from_before_the_failure_are_not_those_after_it() -> None:
    volume = Volume()
    before = volume.create(volume.root, b"log", 0o644, 0, 0)
    volume.sync_all()
    volume.power_failure(LOSE, "seed")
    assert volume.root.names[b"log"].number > before.number
    assert volume.root.number == 1


def written(volume, name, content=b"x" * 1000):
    file = volume.create(volume.root, name, 0o644, 0, 0)
    volume.write(file, 0, content)
    return file


def test_a_journal_keeps_the_names_from_before_any_flush():
    volume = Volume()
    written(volume, b"earlier")
    volume.sync_file(written(volume, b"flushed"))
    written(volume, b"later")
    facts = volume.power_failure(LOSE, "seed")
    assert contents(volume) == {b"earlier": b"", b"flushed": b"x" * 1000}
    assert facts["lost_names"] == 1
    assert "names_a_journal_keeps" not in facts


def test_posix_keeps_names_only_with_their_directory_and_counts_what_a_journal_keeps():
    volume = Volume()
    volume.names = POSIX
    volume.sync_file(written(volume, b"flushed"))
    written(volume, b"later")
    facts = volume.power_failure(LOSE, "seed")
    assert contents(volume) == {}
    assert (facts["lost_names"], facts["names_a_journal_keeps"]) == (2, 1)


def test_lost_files_that_nobody_ever_flushed_are_counted():
    volume = Volume()
    flushed_once = written(volume, b"flushed once")
    volume.sync_file(flushed_once)
    volume.write(flushed_once, 1000, b"more")
    written(volume, b"new")
    old = written(volume, b"old")
    volume.sync_all()  # as when the main phase begins
    volume.write(old, 1000, b"more")
    written(volume, b"newer")
    assert volume.power_failure(LOSE, "seed")["never_flushed"] == 2


def test_what_is_older_than_the_write_back_survives(monkeypatch):
    now_s = 1000.0
    monkeypatch.setattr(time, "time_ns", lambda: round(now_s * 1e9))
    volume = Volume()
    volume.writeback_s = 30
    old, changed = written(volume, b"old"), written(volume, b"changed")
    now_s += 31
    volume.write(changed, 0, b"y" * 10)
    now_s += 10
    written(volume, b"new")
    volume.power_failure(LOSE, "seed")
    assert contents(volume) == {b"old": bytes(old.content), b"changed": b"x" * 1000}


class TestFailedFlush:
    """Linux keeps pages that could not be written, and calls them clean."""

    @pytest.fixture
    def volume(self):
        return Volume()

    def test_next_flush_succeeds_without_writing_what_was_lost(self, volume):
        file = written(volume, b"log", b"a" * 4096)
        volume.sync_file(file)
        volume.write(file, 4096, b"b" * 4096)
        file.fail_to_sync()
        volume.write(file, 8192, b"c" * 4096)
        volume.sync_file(file)
        assert file.content == b"a" * 4096 + b"b" * 4096 + b"c" * 4096, "as programs read it"
        volume.power_failure(LOSE, "seed")
        assert contents(volume) == {b"log": b"a" * 4096 + bytes(4096) + b"c" * 4096}

    @pytest.mark.parametrize("unsynced", UNSYNCED)
    def test_without_another_flush_the_old_content_is_there(self, volume, unsynced):
        file = written(volume, b"log", b"a" * 700)
        volume.sync_file(file)
        volume.write(file, 700, b"b" * 5000)
        volume.write(file, 0, b"b" * 10)
        file.fail_to_sync()
        volume.power_failure(unsynced, "seed")
        assert contents(volume) == {b"log": b"a" * 700}

    def test_page_that_is_written_again_is_whole(self, volume):
        file = written(volume, b"log", b"a" * 100)
        volume.sync_file(file)
        volume.write(file, 100, b"b" * 3000)
        file.fail_to_sync()
        volume.write(file, 3100, b"c" * 100)
        volume.sync_file(file)
        volume.power_failure(LOSE, "seed")
        assert contents(volume) == {b"log": b"a" * 100 + b"b" * 3000 + b"c" * 100}


def test_reserved_room_is_there_on_a_full_disk():
    volume = Volume()
    file = written(volume, b"log", b"a" * 100)
    volume.reserve(file, 1000)
    assert volume.used_bytes == 1000
    volume.capacity_bytes = 1000
    assert volume.write(file, 100, b"b" * 900) == 900
    with pytest.raises(OSError, match="No space left"):
        volume.write(file, 1000, b"c")
    with pytest.raises(OSError, match="No space left"):
        volume.reserve(file, 1001)
    volume.unlink(volume.root, b"log")
    assert volume.used_bytes == 0


def test_only_the_reserved_range_has_room():
    volume = Volume()
    file = written(volume, b"log", b"")
    volume.reserve(file, PAGE_BYTES, offset=2 * PAGE_BYTES)
    volume.resize(file, 4 * PAGE_BYTES)
    volume.capacity_bytes = volume.used_bytes
    assert volume.write(file, 2 * PAGE_BYTES, bytes(2 * PAGE_BYTES)) == PAGE_BYTES
    with pytest.raises(OSError, match="No space left"):
        volume.write(file, 0, b"a")


def test_flushes_of_pages_and_room_agree_with_a_plain_model():
    for seed in range(300):
        rng, volume = random.Random(seed), Volume()
        file = written(volume, b"log", b"")
        volume.sync_all()
        durable, sizes = bytearray(), []
        for _ in range(rng.randrange(1, 12)):
            at, count = rng.randrange(16_000), rng.randrange(1, 5000)
            match rng.choice(("write", "write", "resize", "reserve", "pages", "pages", "all")):
                case "write":
                    volume.write(file, at, rng.randbytes(count))
                case "resize":
                    volume.resize(file, at)
                    sizes.append(at)
                case "reserve":
                    volume.reserve(file, count, at)
                case "pages":
                    volume.sync_file(file, (at, at + count))
                    while sizes:
                        durable = durable[: sizes[0]].ljust(sizes.pop(0), b"\0")
                    low, high = at - at % PAGE_BYTES, at + count + -(at + count) % PAGE_BYTES
                    if pages := file.content[low:high]:
                        durable = durable.ljust(low, b"\0")
                        durable[low : low + len(pages)] = pages
                case _:
                    volume.sync_file(file)
                    durable, sizes = file.content[:], []
            assert volume.used_bytes == file.room_bytes, seed
        volume.power_failure(LOSE, "seed")
        assert contents(volume) == {b"log": durable}, seed


def fates(steps, unsynced=TEAR, names=JOURNAL):
    """Return what power failures leave of a log of 2048 bytes, and of the other files."""
    found = []
    for seed in range(150):
        volume = Volume()
        volume.names = names
        log = written(volume, b"log", b"o" * 2048)
        volume.sync_all()
        steps(volume, log)
        volume.power_failure(unsynced, str(seed))
        found.append(contents(volume))
    return found


@pytest.mark.parametrize("names", [JOURNAL, POSIX])
@pytest.mark.parametrize("unsynced", [TEAR, ALWAYS_TEAR, HOLES])
class TestWhatExt4AndXfsCanLeave:
    def logs(self, steps, unsynced, names):
        return {each[b"log"] for each in fates(steps, unsynced, names)}

    @pytest.mark.parametrize("size", [100, 8192])
    def test_a_size_is_set_in_one_step(self, unsynced, names, size):
        def steps(volume, log):
            volume.resize(log, size)
            volume.write(log, 0, b"n" * min(size, 5000))

        sizes = {*map(len, self.logs(steps, unsynced, names))}
        assert {size} <= sizes <= {2048, size}

    def test_a_file_never_ends_in_a_hole(self, unsynced, names):
        logs = self.logs(lambda volume, log: volume.write(log, 8192, b"n" * 600), unsynced, names)
        assert {*map(len, logs)} <= {2048, 8704, 8792}

    @pytest.mark.parametrize("size", [1024, 2048, 3000])
    def test_old_and_new_content_of_a_truncated_file_do_not_mix(self, unsynced, names, size):
        def steps(volume, log):
            volume.resize(log, 0)
            volume.write(log, 0, b"n" * size)

        logs = self.logs(steps, unsynced, names) - {b"o" * 2048}
        assert not any(b"o" in log for log in logs)
        assert logs - {b"n" * size}, "rewriting a file in place is still unsafe"


def test_a_truncation_survives_only_with_the_names_before_it():
    def steps(volume, log):
        written(volume, b"snapshot", b"")
        volume.resize(log, 0)

    assert {(b"snapshot" in each, len(each[b"log"])) for each in fates(steps)} == {
        (False, 2048),
        (True, 0),
    }
    assert {b"log": b""} in fates(steps, names=POSIX)


def test_appended_data_survives_only_with_the_names_before_it():
    def steps(volume, log):
        written(volume, b"segment", b"")
        volume.write(log, 2048, b"see the segment")

    found = {(b"segment" in each, len(each[b"log"]) > 2048) for each in fates(steps)}
    assert found == {(False, False), (True, False), (True, True)}


def test_a_durable_name_takes_the_size_along_but_not_the_data():
    def steps(volume, log):
        volume.resize(log, 8192)
        volume.write(log, 2048, b"n" * 100)
        volume.rename(volume.root, b"log", volume.root, b"ready")
        volume.sync_directory(volume.root)

    assert fates(steps, LOSE)[0] == {b"ready": (b"o" * 2048).ljust(8192, b"\0")}


def test_a_failed_flush_does_not_uncover_what_was_cut_off():
    def steps(volume, log):
        volume.resize(log, 0)
        volume.write(log, 0, b"n" * 2048)
        log.fail_to_sync()
        volume.sync_file(log)

    assert fates(steps, LOSE)[0] == {b"log": bytes(2048)}
