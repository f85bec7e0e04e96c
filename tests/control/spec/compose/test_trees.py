"""The cache of images and of snapshots."""

import io
import os
import socket
import stat
import tarfile

import pytest
from tests.control.spec.compose.conftest import entry

from labrys.control.errors import MachineError, UsageError
from labrys.control.spec.compose import contents, trees
from labrys.control.spec.compose.mounts import hidden_folders


def facts_of(root):
    return {
        str(path.relative_to(root)): (
            stat.filemode(path.lstat().st_mode),
            trees.owner_of(path),
            os.readlink(path) if path.is_symlink() else path.is_file() and path.read_bytes(),
        )
        for path in root.rglob("*")
    }


def test_a_tree_keeps_owners_but_no_setuid_bit_and_arrives_unchanged_on_another_machine():
    files = [
        entry("data/", uid=70, gid=71, mode=0o2750),
        entry("data/tool", b"code", mode=0o4755),
        entry("data/same", type=tarfile.LNKTYPE, linkname="data/tool"),
        entry("log", link="/dev/stdout"),
        entry("disk", type=tarfile.BLKTYPE),
    ]
    trees.store("one", lambda: files)
    assert facts_of(trees.root_of("one")) == {
        "data": ("drwxr-s---", (70, 71), False),
        "data/tool": ("-rwxr-xr-x", (0, 0), b"code"),
        "data/same": ("-rwxr-xr-x", (0, 0), b"code"),
        "log": ("lrwxrwxrwx", (0, 0), "/dev/stdout"),
    }
    trees.pack("one", packed := io.BytesIO())
    with tarfile.open(fileobj=io.BytesIO(packed.getvalue()), mode="r|gz") as archive:
        trees.store("sent", lambda: trees.entries_in(archive))
    assert facts_of(trees.root_of("sent")) == facts_of(trees.root_of("one"))


@pytest.mark.parametrize("way", ["dots", "absolute", "through a link", "onto a link", "hard link"])
def test_no_entry_reaches_a_file_outside(way, tmp_path):
    (outside := tmp_path / "outside").mkdir()
    (outside / "mine").write_text("mine")
    files = {
        "dots": [entry("../../../../../outside/mine", b"x")],
        "absolute": [entry(f"{outside}/mine", b"x")],
        "through a link": [entry("door", link=str(outside)), entry("door/mine", b"x")],
        "onto a link": [entry("file", link=f"{outside}/mine"), entry("file", b"x")],
        "hard link": [entry("file", type=tarfile.LNKTYPE, linkname=f"{outside}/mine")],
    }[way]
    with pytest.raises(MachineError, match="cannot store an image"):
        trees.store("bad", lambda: files)
    assert (outside / "mine").read_text() == "mine"
    assert not trees.is_stored("bad")


def test_a_full_cache_drops_what_was_used_longest_ago_unless_it_is_in_use(monkeypatch):
    monkeypatch.setattr(trees, "CACHE_GIB_MAX", 35 / 2**30)
    for age, name in enumerate(("held", "old", "recent")):
        trees.store(name, lambda: [entry("file", bytes(10))])
        trees.release()
        os.utime(trees.cache() / name / ".labrys-whole", (age + 1, age + 1))
    trees.root_of("held")
    os.utime(trees.cache() / "held" / ".labrys-whole", (1, 1))
    trees.store("new", lambda: [entry("file", bytes(10))])
    assert {path.name for path in trees.cache().glob("*/")} == {"held", "recent", "new"}


def test_links_are_followed_within_the_image():
    links = {"var/run": "/run", "up": "../../run", "loop": "loop"}
    files = [entry("run/"), entry("var/"), *(entry(name, link=to) for name, to in links.items())]
    trees.store("image", lambda: files)
    found = [trees.within(trees.root_of("image"), path) for path in ("/var/run/db", "/up", "/loop")]
    assert found == ["/run/db", "/run", "/loop"]


def test_a_snapshot_depends_on_the_content_alone(tmp_path):
    def snapshot(name, code, *more):
        for path in ("app.py", *more):
            (tmp_path / name / path).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / name / path).write_text(code)
        return contents.at_path(str(tmp_path / name)).tree

    incidental = (".git/HEAD", "__pycache__/app.pyc", "out/test/20260101T000000Z-1/history.jsonl")
    assert snapshot("here", "a") == snapshot("there", "a", *incidental) != snapshot("edited", "b")
    assert snapshot("with runs", "a", "runs/of/mine") != snapshot("without", "a")


def test_what_cannot_be_copied_is_refused(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with socket.socket(socket.AF_UNIX) as server:
        server.bind("socket")
    for path in (str(tmp_path / "socket"), "/", "/proc/self", "/dev/null"):
        with pytest.raises(UsageError, match="a socket, a device or a system folder of the host"):
            contents.at_path(path)
    monkeypatch.setattr(contents, "FOLDER_FILES_MAX", 1)
    with pytest.raises(UsageError, match="more than 1 GiB or 1 files"):
        contents.at_path(str(tmp_path))


def test_hard_links_take_no_room_here_or_on_a_worker(tmp_path):
    link = entry("twin", type=tarfile.LNKTYPE, linkname="first")
    trees.store("linked", lambda: [entry("first", b"x" * 100), (link[0], None)])
    with (tmp_path / "packed").open("wb") as packed:
        trees.pack("linked", packed)
    with tarfile.open(tmp_path / "packed") as archive:
        assert trees.write(trees.entries_in(archive), tmp_path / "copy") == 100
    for root in (trees.root_of("linked"), tmp_path / "copy"):
        assert (root / "twin").samefile(root / "first")


def test_what_a_volume_hides_from_every_container_is_not_copied(tmp_path):
    for name in (".venv", "cache", "code"):
        (tmp_path / "app" / name).mkdir(parents=True)
        (tmp_path / "app" / name / "file").touch()
    mounts = [f"{tmp_path}/app:/app", "/app/.venv"]
    hidden = hidden_folders([{"volumes": [*mounts, "/app/cache"]}, {"volumes": mounts}])
    root = trees.root_of(contents.at_path(f"{tmp_path}/app", hidden[f"{tmp_path}/app"]).tree)
    assert sorted(path.parent.name for path in root.glob("*/file")) == ["cache", "code"]
    assert (root / ".venv").is_dir()
