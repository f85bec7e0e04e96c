"""The library that simulated Python processes preload is compiled once on a machine."""

import platform

import pytest

from labrys.control.nemesis import shim
from labrys.control.sim.programs import requirements


@pytest.fixture
def source(tmp_path, monkeypatch):
    """A source file whose compiler returns the number of the build."""
    numbers = iter(b"123")
    path = tmp_path / "guest.c"
    path.write_text("int one;")
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.setattr(requirements, "_SOURCE", path)
    monkeypatch.setattr(shim, "compile_c", lambda *words: bytes([next(numbers)]))
    return path


def test_it_is_compiled_again_only_for_another_source_or_c_library(source, monkeypatch):
    assert (requirements.library(), requirements.library()) == (b"1", b"1")
    source.write_text("int two;")
    assert requirements.library() == b"2"
    monkeypatch.setattr(platform, "libc_ver", lambda: ("glibc", "99"))
    assert requirements.library() == b"3"


def test_it_does_not_need_a_writable_cache(source):
    source.with_name("cache").write_text("not a folder")
    assert (requirements.library(), requirements.library()) == (b"1", b"2")
