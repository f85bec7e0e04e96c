"""A run that has moved finds its files, and a replay says what differs from what it tested."""

import hashlib
import shutil
import subprocess
import sys
import zipfile
from pathlib import Path
from types import SimpleNamespace

import pytest
from tests.results import results_from
from tests.whole_runs import labrys

from labrys.control.environments.docker import engine
from labrys.control.environments.docker.containers.discovery import SERVICE
from labrys.control.environments.docker.containers.images import images_of
from labrys.control.errors import UsageError
from labrys.control.experiments.replay.replay import after_invalid, recorded_for
from labrys.control.report.from_here import from_here
from labrys.control.report.terminal.text import run_page
from labrys.control.run.diagnostics.tested import record_tested
from labrys.control.run.versions import changed_between, changed_here
from labrys.control.scenario.rerun import rerun_command
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.spec_file import read_spec
from labrys.control.scenario.stored import spec_as_it_was, spec_of
from labrys.control.spec.project.tested import read_tested
from labrys.control.store.new_run import create_run, create_run_without_spec
from labrys.control.store.provenance import git as _git
from labrys.control.store.provenance.record import write_tested
from labrys.control.store.run_directory import RunDirectory, all_runs, find_run
from labrys.control.store.run_files import read_run
from labrys.control.systems.install import checksums
from labrys.control.systems.registry import find_system
from labrys.control.systems.user_code import own_file
from labrys.control.systems.user_code.run_code import trusting

SYSTEM = """
from pathlib import Path
from labrys.system import ProcessSystem
from portable_lib.ports import PORT

HERE = Path(__file__).parent

class Db(ProcessSystem):
    port = PORT
    offers = frozenset({"get", "put", "cas"})
    option_defaults = {"upload": "service.py", "config": None}

    def install(self, node):
        for name in self.options["upload"].split():
            self.upload(node, {"program": (HERE / name).read_bytes()})

    def command(self, node):
        return ["./program"]

    def client(self, node, access):
        pass
"""
FILES = {
    "tests/db.py": SYSTEM,
    "tests/portable_lib/__init__.py": "",
    "tests/portable_lib/ports.py": "from .numbers import PORT\n",
    "tests/portable_lib/numbers.py": "PORT = 7\n",
    "tests/service.py": "print('serves')\n",
    "tests/unused.py": "TOKEN = 'hunter2'\n",
    "tests/db.conf": "password hunter2\n",
    "tests/.env": "PASSWORD=hunter2\n",
    "bin/db": "\x7fELF one",
    "compose.yaml": "services: {a: {image: db, environment: {PASSWORD: hunter2}}}\n",
}
INVALID = {"verdict": "invalid", "checkers": {}}
needs_git = pytest.mark.skipif(shutil.which("git") is None, reason="needs git")


@pytest.fixture
def project(tmp_path, monkeypatch):
    folder = tmp_path / "project"
    for name, content in FILES.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(content)
    monkeypatch.chdir(folder)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.setattr(sys, "path", [*sys.path])
    yield folder
    forget_modules()


def forget_modules():
    """Be like a new process."""
    for name in [name for name in sys.modules if name.startswith("portable_lib")]:
        del sys.modules[name]
    sys.path[:] = [each for each in sys.path if not Path(each, "portable_lib").exists()]
    own_file._load.cache_clear()


def git(*words):
    who = ("-c", "user.name=a", "-c", "user.email=a@b", "-c", "commit.gpgsign=false")
    return subprocess.check_output(["git", *who, *words], text=True).strip()


def commit():
    git("init", "-q")
    git("add", "tests", "bin")
    git("commit", "-qm", "a step")
    return git("rev-parse", "HEAD")


def installed(**fields):
    """Return a run that has come as far as the installation of its program."""
    return set_up(resolve({"system": "tests/db.py", "nodes": 1, **fields}))


def set_up(spec):
    run = create_run(Path("runs"), spec)
    env = SimpleNamespace(name="docker", nodes=("n1",), upload=lambda node, files: None)
    system = find_system(spec.system)(env, options=spec.system_options)
    system.install_all()
    record_tested(run.path, spec, system)
    run.write_results(results_from({**INVALID, "rerun": rerun_command(spec)}))
    run.history.touch()
    return run


def downloaded(run, into, monkeypatch):
    """Return the run as an archive brings it into another folder, and go there."""
    into.mkdir(exist_ok=True)
    archive = shutil.make_archive(str(into / "artifact"), "zip", run.path)
    shutil.unpack_archive(archive, into / "artifact")
    monkeypatch.chdir(into)
    forget_modules()
    return RunDirectory(into / "artifact")


def without_project(run, project, monkeypatch):
    moved = downloaded(run, project.with_name("elsewhere"), monkeypatch)
    shutil.rmtree(project)
    monkeypatch.setenv("LABRYS_TRUST_RUN", "1")
    return moved


def repeated(run):
    """Return the test that repeats a run, and what labrys says about its files."""
    said = []
    return recorded_for(run, None, said.append), said


@pytest.mark.integration
@needs_git
def test_a_run_records_what_it_tested_and_no_secret(project):
    head = commit()
    git("remote", "add", "origin", "https://me:hunter2@localhost/db.git")
    Path("tests/service.py").write_text("print('edited')\n")
    run = installed(system_options={"upload": "service.py ../bin/db db.conf .env"})
    tested = read_tested(run.path)
    assert (tested.commit, tested.dirty, tested.dirty_files) == (head, True, ("tests/service.py",))
    assert tested.programs == {"bin/db": hashlib.sha256(b"\x7fELF one").hexdigest()[:16]}
    with zipfile.ZipFile(run.path / "sources.zip") as sources:
        kept = {name: sources.read(name) for name in sources.namelist()}
    assert kept.keys() == {name for name in FILES if name.endswith(".py")} - {"tests/unused.py"}
    assert tested.files.keys() == {*kept, "tests/db.conf"}
    assert len(tested.files["tests/db.conf"]) == 4
    stored = [path.read_bytes() for path in run.path.iterdir() if path.is_file()]
    assert b"hunter2" not in b"".join([*stored, *kept.values()])
    assert f"\ntested     commit {head[:10]} (dirty: tests/service.py)\n" in run_page(run.path)


@pytest.mark.integration
@needs_git
def test_runs_do_not_make_a_checkout_dirty_but_an_untracked_system_does(project):
    commit()
    assert [read_tested(installed().path).dirty for _ in range(2)] == [False, False]
    shutil.copy("tests/db.py", "tests/new.py")
    assert read_tested(installed(system="tests/new.py").path).dirty_files == ("tests/new.py",)


@pytest.mark.integration
@needs_git
def test_without_the_command_git_only_the_commit_is_known(project, monkeypatch):
    assert read_tested(installed().path).commit is None
    head = commit()
    monkeypatch.setenv("PATH", "")
    tested = read_tested(installed().path)
    assert (tested.commit, tested.dirty) == (head, None)


@pytest.mark.integration
@needs_git
def test_further_seeds_neither_ask_git_nor_read_the_program(project, monkeypatch):
    commit()
    monkeypatch.setattr(_git, "_FRESH_S", 10**12)
    monkeypatch.setattr(checksums, "_LARGE_BYTES", -1)
    options = {"upload": "../bin/db"}
    first = read_tested(installed(system_options=options).path)
    monkeypatch.setattr(_git, "call", None)
    monkeypatch.setattr(checksums, "_computed", None)
    monkeypatch.setattr(checksums, "_known", {})  # as in the process of a suite's next run
    second = read_tested(installed(system_options=options).path)
    assert (second.commit, second.programs) == (first.commit, first.programs)


def test_without_its_project_a_run_has_the_python_files_of_its_test(project, monkeypatch):
    run = without_project(installed(), project, monkeypatch)
    before = sorted(run.path.rglob("*"))
    assert find_system(spec_as_it_was(run).system).port == 7
    spec, (said,) = repeated(run)
    assert said.startswith("using the Python files stored with the run")
    assert Path(spec.system).with_name("service.py").read_text() == FILES["tests/service.py"]
    assert from_here(read_run(run.path)).results.rerun == f"labrys test {run.path}/test.yaml"
    (run.path / "shrunk.yaml").write_text("system: ./tests/db.py")
    for name in ("test.yaml", "shrunk.yaml"):
        assert read_spec(run.path / name)["system"] == spec.system
    assert changed_between(run, set_up(spec)) == []
    assert sorted(run.path.rglob("*")) == sorted([*before, run.path / "shrunk.yaml"])


def test_a_program_beside_the_project_is_kept_and_known_again(project, monkeypatch):
    (project.parent / "beside").mkdir()
    (project.parent / "beside/__init__.py").write_text("print('serves too')")
    run = installed(system_options={"upload": "../../beside/__init__.py"})
    shutil.rmtree(project.parent / "beside")
    run = without_project(run, project, monkeypatch)
    assert changed_between(run, set_up(repeated(run)[0])) == []


def test_a_spec_does_not_take_the_single_copy_for_a_file_of_that_name(project, monkeypatch):
    monkeypatch.chdir("tests")
    Path("db.py").rename("system.py")
    run = without_project(installed(system="system.py"), project, monkeypatch)
    (run.path / "shrunk.yaml").write_text("system: ./system.py")
    monkeypatch.chdir(run.path)
    for name in ("test.yaml", "shrunk.yaml"):
        assert Path(read_spec(Path(name))["system"]).with_name("service.py").exists()


def test_a_test_with_a_cluster_can_be_checked_and_says_how_to_repeat_it(project, monkeypatch):
    run = create_run_without_spec(Path("runs"), resolve({"system": "tests/db.py"}))
    run.write_results(results_from({**INVALID, "rerun": "pytest test_db.py"}))
    run = without_project(run, project, monkeypatch)
    assert find_system(spec_as_it_was(run).system).port == 7
    with pytest.raises(UsageError, match=r"in the folder of its project run: pytest test_db\.py"):
        repeated(run)


@pytest.mark.integration
@needs_git
def test_a_program_that_is_missing_is_named_with_the_commit_that_has_it(project, monkeypatch):
    head = commit()
    run = installed(system_options={"upload": "../bin/db"})
    Path("bin/db").unlink()
    assert repeated(run)[1][0].startswith("cannot find bin/db, which the original run used")
    run = without_project(run, project, monkeypatch)
    with pytest.raises(UsageError, match=f"needs bin/db, .* in a checkout of commit {head[:10]}"):
        repeated(run)
    assert spec_as_it_was(run).nodes == 1, "it can be checked"


@pytest.mark.parametrize("damage", [b"", b"PK\x05\x06", b"{"])
def test_damaged_records_leave_what_earlier_releases_kept(project, monkeypatch, damage):
    run = installed()
    for name in ("tested.json", "sources.zip"):
        (run.path / name).write_bytes(damage)
    assert repeated(run)[1] == []
    assert "notice: tested.json is damaged" in run_page(run.path)
    run = without_project(run, project, monkeypatch)
    with pytest.raises(UsageError, match=r"was run in: .*portable_lib.* the folder of its project"):
        spec_of(run)


def test_an_archive_unpacks_nothing_outside_of_its_folder(project, monkeypatch, tmp_path):
    run = without_project(installed(), project, monkeypatch)
    with zipfile.ZipFile(run.path / "sources.zip", "a") as sources:
        for name in ("../outside.py", f"{tmp_path}/outside.py"):
            sources.writestr(zipfile.ZipInfo(name), "")
    spec_of(run)
    assert not [*tmp_path.rglob("outside.py")]


@pytest.mark.integration
@needs_git
@pytest.mark.parametrize("start_in", [".", "bin"])
def test_in_another_checkout_it_has_the_files_there_and_names_what_differs(
    project, monkeypatch, start_in
):
    old = commit()
    options = {"upload": "../bin/db", "config": str(project / "tests/db.conf")}
    other = Path(shutil.copytree(project, project.with_name("other")))
    run = downloaded(installed(system_options=options), other, monkeypatch)
    Path("tests/db.py").write_text(f"{SYSTEM}\n# fixed\n")
    new = commit()
    Path("bin/db").write_text("\x7fELF two")
    monkeypatch.chdir(start_in)
    spec, _ = repeated(run)
    assert spec.system == str(other / "tests/db.py")
    assert spec.system_options["config"] == str(other / "tests/db.conf")
    changed = changed_between(run, set_up(spec))
    assert changed[:2] == [
        f"commit ({old[:10]}, now {new[:10]})",
        "checkout (clean; now dirty: bin/db)",
    ]
    assert [each.split()[0] for each in changed[2:]] == ["bin/db", "tests/db.py"]
    assert changed_here(run) == changed
    said = after_invalid(run, results_from(INVALID), 0, changed)
    assert "Changed since then: commit" in said
    assert "Timing" not in said


def test_a_project_that_was_copied_has_its_own_files(project, monkeypatch, tmp_path):
    inside = installed().path.relative_to(project)
    copy = Path(shutil.copytree(project, tmp_path / "copy", symlinks=True))
    monkeypatch.chdir(tmp_path)
    with trusting():
        assert spec_of(RunDirectory(copy / inside)).system == str(copy / "tests/db.py")
    monkeypatch.chdir(copy)
    assert spec_of(RunDirectory(project / inside)).system == str(project / "tests/db.py")


def test_a_compose_file_moves_with_its_project_and_is_not_kept(project, monkeypatch):
    run = installed(compose="compose.yaml", services=["a"])
    renamed = project.rename(project.with_name("renamed"))
    run = downloaded(RunDirectory(renamed / run.path.relative_to(project)), renamed, monkeypatch)
    assert repeated(run)[0].compose == str(renamed / "compose.yaml")
    run = without_project(run, renamed, monkeypatch)
    with pytest.raises(UsageError, match=r"needs .*/compose.yaml, .*test.yaml --compose FILE"):
        repeated(run)


def test_an_override_moves_with_its_compose_file(project, monkeypatch):
    (project / "compose.override.yaml").write_text("services: {a: {image: other}}")
    run = installed(compose="compose.yaml", services=["a"])
    renamed = project.rename(project.with_name("renamed"))
    run = downloaded(RunDirectory(renamed / run.path.relative_to(project)), renamed, monkeypatch)
    files = [renamed / "compose.yaml", renamed / "compose.override.yaml"]
    assert repeated(run)[0].compose == [*map(str, files)]
    files[1].unlink()
    with pytest.raises(UsageError, match=r"needs .*/compose.override.yaml, which was not found"):
        repeated(run)


def test_another_image_is_named(project):
    def container(name, labels, digests=()):
        attrs = {"Image": f"sha256:id-of-{name}", "Config": {"Image": name}}
        image = SimpleNamespace(attrs={"RepoDigests": digests})
        return SimpleNamespace(attrs=attrs, labels={engine.LABEL: "1", **labels}, image=image)

    node = container("node", {})
    pulled = container("db:7", {engine.DATABASE: "n1"}, ["db@sha256:aa"])
    assert images_of([node]) == {"node": "sha256:id-of-node"}
    assert images_of([node, container("folder-a", {SERVICE: "a"})]) == {
        "a": "sha256:id-of-folder-a"
    }
    first, second = installed(), installed()
    write_tested(first.path, spec_of(first), images=images_of([node, pulled]))
    write_tested(second.path, spec_of(second), images={"db:7": "sha256:bb"})
    assert changed_between(first, second) == ["image db:7 (sha256:aa, now sha256:bb)"]


@pytest.mark.parametrize("links", ["gone", "folders"])
def test_runs_are_found_and_added_where_an_archive_has_lost_the_links(project, links):
    old = installed(name="db", seed=1)
    for link in (Path("runs/latest"), Path("runs/db/latest")):
        link.unlink()
        if links == "folders":
            shutil.copytree(old.path, link)
    assert [find_run(name, Path("runs")).path.resolve() for name in ("db", "-1")] == [old.path] * 2
    new = installed(name="db", seed=2)
    assert [run.path.resolve() for run in all_runs(Path("runs"))] == [old.path, new.path]
    assert find_run("db", Path("runs")).path == new.path


@pytest.mark.integration(needs="simulator")
def test_a_run_alone_replays_to_the_byte_and_names_an_edit(tmp_path, monkeypatch):
    (project := tmp_path / "p").mkdir()
    monkeypatch.chdir(project)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    labrys("new", "mydb")
    short = ("--env", "sim", "--nodes", "3", "--time-limit", "0.5", "--rate", "40", "--seed", "1")
    labrys("test", "--system", "./mydb.py", *short)
    run = downloaded(find_run("latest", Path("runs")), tmp_path / "elsewhere", monkeypatch)
    renamed = project.rename(tmp_path / "renamed")
    done = labrys("replay", "artifact", "--trust-run")
    assert done.stdout.endswith(f"replay     identical to {run.path}\n"), done.stdout + done.stderr
    with (renamed / "mydb_service.py").open("a") as service:
        service.write("# edited\n")
    monkeypatch.chdir(renamed)
    assert [each.split()[0] for each in changed_here(run)] == ["mydb_service.py"]
