"""An empty cache of images, and an image in it that needs no Docker."""

import io
from tarfile import DIRTYPE, SYMTYPE, TarInfo

import pytest

from labrys.control.spec.compose import contents, trees


def entry(name, content=b"", *, link=None, **facts):
    """Return a file, a link, or for a name that ends with a slash a folder."""
    info = TarInfo(name.rstrip("/") or ".")
    info.type = SYMTYPE if link else DIRTYPE if name.endswith("/") else info.type
    info.linkname, info.size = link or "", len(content)
    for fact, value in facts.items():
        setattr(info, fact, value)
    return info, io.BytesIO(content) if info.isreg() else None


@pytest.fixture(autouse=True)
def cache(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.setattr(contents, "known", {})
    yield
    trees.release()


@pytest.fixture
def config():
    """The configuration of the image `db`, which a test may change."""
    users = b"root:x:0:0::/root:/bin/sh\ndb:x:70:71::/home/db:/bin/sh\n"
    files = [entry("etc/"), entry("etc/passwd", users), entry("etc/group", b"ssl:x:9:db\n")]
    trees.store("image-db", lambda: files)
    found = {"Entrypoint": ["start"], "Cmd": ["serve"], "Env": ["MODE=image", "LANG=C"]}
    contents.known["image", "db"] = contents.Image("db", "image-db", "sha256:db", 0, found)
    return found
