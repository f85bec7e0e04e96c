"""Files come back with their inodes, their content and their order."""

import os
import random
from pathlib import Path

import pytest

from labrys.control.base.temporary import MEMORY, temporary_folder
from labrys.control.sim.snapshots.files import SavedFolder, SavedOverlay, SnapshotError


@pytest.fixture
def top():
    with temporary_folder("test", MEMORY) as folder:
        for name in ("a", "a/b", "c"):
            (folder / name).mkdir()
            for file in "xyz":
                (folder / name / file).write_text(name + file)
        (folder / "a" / "link").symlink_to("x")
        yield folder


def state(folder):
    def of(entry):
        facts = entry.stat(follow_symlinks=False)
        if entry.is_symlink():
            return entry.name, facts.st_ino, os.readlink(entry)
        inside = state(entry.path) if entry.is_dir() else Path(entry).read_bytes()
        return entry.name, facts.st_ino, facts.st_mode, inside

    return [of(entry) for entry in os.scandir(folder)]


def change(top, rng):
    folders = [path for path in top.glob("[ac]/**/") if not path.is_symlink()]
    files = [path for each in folders for path in each.iterdir() if not path.is_dir()]
    file, new = rng.choice(files), rng.choice(folders) / rng.choice("vwxyz")
    match rng.randrange(7):
        case 0 if not file.is_symlink():
            with file.open("r+b") as opened:
                opened.write(b"?")
                opened.truncate(rng.choice([0, 2, 100_000]))
        case 1:
            file.unlink()
        case 2 if not new.is_dir():
            file.rename(new)
        case 3 if not os.path.lexists(new):
            os.link(file, new, follow_symlinks=False)
        case 4 if not os.path.lexists(new):
            new.mkdir()
        case 5 if not file.is_symlink():
            file.chmod(0o700)
        case 6 if (top / "a" / "b").exists():
            (top / "a" / "b").rename(top / "c" / "moved")


def test_any_changes_are_undone(top):
    saved = SavedFolder(top, top / "links")
    before = state(top / "a"), state(top / "c")
    for seed in range(40):
        rng = random.Random(seed)
        for _ in range(6):
            change(top, rng)
        saved.restore()
        assert (state(top / "a"), state(top / "c")) == before, seed


def test_a_removed_folder_cannot_come_back(top):
    (top / "a" / "empty").mkdir()
    saved = SavedFolder(top, top / "links")
    (top / "a" / "empty").rmdir()
    with pytest.raises(SnapshotError):
        saved.restore()


@pytest.mark.parametrize(("name", "is_undone"), [("new", True), ("x", False)])
def test_an_overlay_can_lose_a_new_file_but_not_the_copy_of_an_old_one(top, name, is_undone):
    (upper := top / "upper").mkdir()
    saved = SavedOverlay(upper, top / "a", upper)
    (upper / "b").mkdir()
    (upper / "b" / name).touch()
    if is_undone:
        saved.restore()
        assert [*upper.rglob("*")] == [upper / "b"]
    else:
        with pytest.raises(SnapshotError):
            saved.restore()
