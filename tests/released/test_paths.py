"""Modules and names that moved are served at their old paths."""

import importlib
import pickle
import runpy
import subprocess
import sys
from types import ModuleType
from unittest import mock

import pytest

import labrys
from labrys import moved
from labrys.moved import _former

pytestmark = pytest.mark.filterwarnings("ignore::DeprecationWarning")


@pytest.mark.integration
def test_a_module_that_moved_is_the_same_module_and_says_where_it_is():
    code = """
import warnings
with warnings.catch_warnings(record=True) as caught:
    warnings.simplefilter("always")
    import labrys.workloads.kv
    from labrys.control.spec import resolve
    from labrys.node.raft import Raft
print(*(f"{Path(each.filename).name} {each.message}" for each in caught), sep="\\n")
import labrys.workloads.http_store, labrys.control.spec.spec
assert labrys.workloads.kv is labrys.workloads.http_store
assert resolve is labrys.control.spec.spec.resolve
"""
    done = subprocess.run(
        [sys.executable, "-c", f"from pathlib import Path{code}"],
        capture_output=True,
        text=True,
        check=True,
    )
    assert list(dict.fromkeys(done.stdout.splitlines())) == [
        "<string> labrys.workloads.kv is labrys.workloads.http_store now",
        "<string> labrys.control.spec.resolve is labrys.control.spec.spec.resolve now",
        "<string> labrys.node.raft.Raft is labrys.node.raft.core.Raft now",
    ]


def test_a_name_that_never_was_there_is_missing():
    with pytest.raises(ImportError, match="cannot import name 'nothing'"):
        from labrys.control.spec import nothing  # noqa: F401


@pytest.fixture
def toys(tmp_path, monkeypatch):
    """Modules `labrys.toy*` that went through every kind of move."""
    files = {
        "now/toy/__init__.py": "",
        "now/toy/inner.py": (
            "KEPT = NEW = 1\nNOTHING = None\ndef read(): return KEPT, NEW\nclass Thing: pass\n"
            "if __name__ == '__main__': print('ran')"
        ),
        "now/toy_lazy.py": (
            "def __getattr__(name):\n if name == 'LAZY': return 4\n raise AttributeError(name)"
        ),
        "former/toy.py": "OF_PACKAGE = 2",
        "former/toy_inner.py": "LOST = 3",
        "former/toy_lazy.py": "LOST = 3",
        "former/toy_gone.py": "LOST = 3",
    }
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    monkeypatch.setattr(labrys, "__path__", [*labrys.__path__, str(tmp_path / "now")])
    monkeypatch.setattr(_former, "__path__", [str(tmp_path / "former")])
    monkeypatch.setattr(moved, "_FORMER", {path.name for path in tmp_path.glob("former/*")})
    for old, new in (("toy", "toy.inner"), ("toy_old", "toy.inner"), ("toy_first", "toy_gone")):
        monkeypatch.setitem(moved.MODULES, f"labrys.{old}", f"labrys.{new}")
    monkeypatch.setitem(moved.NAMES, "labrys.toy.inner.OLD", "labrys.toy.inner.NEW")
    yield lambda name: importlib.import_module(f"labrys.{name}")
    for package in (labrys, _former):
        for name in [name for name in sys.modules if name.startswith(f"{package.__name__}.toy")]:
            del sys.modules[name]
            vars(package).pop(name.rpartition(".")[2], None)


@pytest.mark.parametrize("path", ["toy", "toy_old", "toy.inner"])
class TestAnyPath:
    def test_a_star_imports_old_names(self, toys, path):
        names = {}
        exec(f"from labrys.{path} import *", names)
        assert [names[name] for name in ("KEPT", "OLD", "LOST", "NOTHING")] == [1, 1, 3, None]

    def test_a_patch_reaches_the_code_and_is_undone(self, toys, path):
        read = toys(path).read
        with mock.patch(f"labrys.{path}.KEPT", 5), mock.patch(f"labrys.{path}.OLD", 6):
            assert read() == (5, 6)
        assert read() == (1, 1)
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(f"labrys.{path}.OLD", 7)
            assert read() == (1, 7)
        assert read() == (1, 1)

    def test_a_pickle_is_loaded(self, toys, path):
        thing = pickle.loads(f"clabrys.{path}\nThing\n(tR.".encode())
        assert type(thing) is toys("toy.inner").Thing
        assert pickle.loads(pickle.dumps(toys(path))) is toys(path)


def test_a_package_has_its_own_former_names(toys):
    assert toys("toy").OF_PACKAGE == 2


def test_a_module_keeps_its_lazy_names(toys):
    assert (toys("toy_lazy").LAZY, toys("toy_lazy").LOST) == (4, 3)


def test_what_moved_twice_warns_once_with_its_last_place(toys):
    with pytest.warns(DeprecationWarning, match="labrys.toy") as caught:
        assert (toys("toy_first").LOST, toys("toy").OLD) == (3, 1)
    assert [str(each.message) for each in caught] == [
        "labrys.toy_first is kept only for earlier programs",
        "labrys.toy.OLD is labrys.toy.inner.NEW now",
    ]


def test_a_program_runs_by_its_old_path(toys, capsys):
    runpy.run_module("labrys.toy_old", run_name="__main__")
    assert capsys.readouterr().out == "ran\n"


def test_a_loader_of_many_modules_serves_only_those_that_changed(toys):
    run = moved._then_serve_names(lambda module: None)
    changed, other = ModuleType("labrys.toy"), ModuleType("other")
    run(changed)
    run(other)
    assert changed.KEPT == 1
    assert type(other) is ModuleType
    assert moved._then_serve_names(run) is run, "each wrapper would deepen every later import"
