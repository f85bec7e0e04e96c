"""A run does not depend on where labrys, its packages and the project are."""

import py_compile
import shutil
import sys
from pathlib import Path

import pytest
from tests.control.sim.programs.simulated_program import SimulatedProgram

from labrys.control.sim.native import bytecode, links
from labrys.control.sim.native.process import NativeProcess
from labrys.control.store.files.digests import Mark

_PLACES = ("a", "a/much/deeper/folder/whose-name-is-" + "long" * 50)
_PYTHON = f"python{sys.version_info.major}.{sys.version_info.minor}"


def run(folder: Path, project: Path | None, *argv: str) -> tuple[list[str], list[Mark]]:
    """Return the output and the digests of a program that is started through the links."""
    with SimulatedProgram(folder, "") as simulated:
        machine, linked = simulated.machine(), links.Links(project)
        linked.make(machine.zygote.root)
        machine.start([*map(linked.in_word, argv)], {}, NativeProcess)
        process = machine.process
        simulated.world.sleep(1)
        assert isinstance(process, NativeProcess)
        return simulated.output(), process.marks


def make_venv(venv: Path) -> Path:
    """Make a virtual environment with one module, and return its source."""
    source = venv / "lib" / _PYTHON / "site-packages/library.py"
    source.parent.mkdir(parents=True)
    source.write_text("def make():\n    return [object(), 'a' * len(__file__), bytes(9999)]\n")
    (venv / "bin").mkdir()
    (venv / "pyvenv.cfg").write_text(f"home = {Path(sys.executable).resolve().parent}\n")
    return source


@pytest.fixture(autouse=True)
def _find_site_packages_before_the_venv_moves() -> None:
    links._site_packages()


def test_python_has_the_same_objects_in_any_venv(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    code = "import library, time; print(*map(id, library.make()), time.monotonic_ns())"
    runs = []
    for place in _PLACES:
        py_compile.compile(str(make_venv(tmp_path / place / "venv")))
        monkeypatch.setattr(sys, "prefix", str(tmp_path / place / "venv"))
        runs.append(run(tmp_path, None, sys.executable, "-B", "-c", code))
    assert runs[0][0][0].replace(" ", "").isdigit()
    assert runs[0] == runs[1]


def test_python_makes_the_same_calls_however_its_modules_are_installed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    code = "import library, labrys.control.errors, time; print(time.monotonic_ns())"
    source = make_venv(tmp_path / "venv")
    monkeypatch.setattr(sys, "prefix", str(tmp_path / "venv"))
    from_source = run(tmp_path, None, sys.executable, "-B", "-c", code)
    assert from_source[0][0].isdigit()
    py_compile.compile(str(source))
    source.with_name("__editable__.labrys-0.2.0.pth").write_text("import pathlib\n")
    assert run(tmp_path, None, sys.executable, "-B", "-c", code) == from_source
    source.write_text("# The compiled module is outdated.\n")
    assert run(tmp_path, None, sys.executable, "-B", "-c", code) == from_source


@pytest.mark.parametrize(
    ("folder", "script"),
    [
        ("packages", "readlink /proc/$$/exe; realpath $0; cd ${0%/*}; pwd -P"),
        ("project", "readlink /proc/$$/exe"),
    ],
)
def test_a_program_that_asks_for_its_path_gets_that_of_the_link(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, folder: str, script: str
) -> None:
    runs = []
    for top in (tmp_path / place for place in _PLACES):
        (top / folder).mkdir(parents=True)
        program = str(shutil.copy("/bin/sh", top / folder / "sh"))
        monkeypatch.setattr(links, "cache", lambda top=top: top / "packages")
        runs.append(run(tmp_path, top / "project", program, "-c", script, program))
    assert runs[0][0][0] == f"/dev/shm/host/{folder}/sh"
    assert runs[0] == runs[1]


def test_python_has_the_same_objects_with_any_bytecode_and_any_cache(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    code = "import library, json, time; print(*map(id, library.make()), time.monotonic_ns())"
    source = make_venv(tmp_path / "venv")
    monkeypatch.setattr(sys, "prefix", str(tmp_path / "venv"))
    monkeypatch.setattr(bytecode, "cache", lambda: tmp_path / "cache")
    monkeypatch.setattr(bytecode, "pyc_of", bytecode.pyc_of.__wrapped__)
    cold = run(tmp_path, None, sys.executable, "-B", "-c", code)
    assert cold[0][0].replace(" ", "").isdigit()
    with monkeypatch.context() as patch:
        patch.delattr(bytecode, "_compiled")
        assert run(tmp_path, None, sys.executable, "-B", "-c", code) == cold
        py_compile.compile(str(source))
        assert run(tmp_path, None, sys.executable, "-B", "-c", code) == cold
    monkeypatch.setattr(bytecode, "cache", lambda: source / "cannot be written")
    assert run(tmp_path, None, sys.executable, "-B", "-c", code) == cold


@pytest.mark.parametrize(
    ("text", "flags", "printed"),
    [
        ("print('imported')", [], "imported"),
        ("print((lambda: 0).__code__.co_filename == __file__)", [], "True"),
        ("print(__debug__)", ["-O"], "False"),
        ("print(", [], "SyntaxError"),
        ("#" * 999_999 + "\nprint(len('" + "a" * 999_999 + "'))", [], "999999"),
    ],
    ids=["plain", "path", "optimized", "error", "large"],
)
def test_python_imports_the_current_source(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, text: str, flags: list[str], printed: str
) -> None:
    source = make_venv(tmp_path / "venv")
    py_compile.compile(str(source))
    source.write_text(text)
    monkeypatch.setattr(sys, "prefix", str(tmp_path / "venv"))
    code = "try: import library\nexcept SyntaxError: print('SyntaxError')"
    assert run(tmp_path, None, sys.executable, "-B", *flags, "-c", code)[0][0] == printed


def test_python_compiles_no_module_of_its_node(tmp_path: Path) -> None:
    code = (
        "import sys; open('own.py', 'w').write('print(1)');"
        "sys.addaudithook(lambda event, _: event == 'compile' and print(event)); import own"
    )
    assert run(tmp_path, None, sys.executable, "-B", "-c", code)[0][0] == "1"
