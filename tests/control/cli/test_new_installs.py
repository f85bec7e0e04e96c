"""A generated job installs what a run uses, and `labrys new` names whatever the job cannot."""

import errno
import json
import os
import subprocess
import sys
import time
from pathlib import Path

import pytest
import yaml
from click.testing import CliRunner
from tests.ci_runner import git

from labrys.control.cli.main import cli
from labrys.control.cli.new.ci import job as new_ci
from labrys.control.cli.new.ci import opened, programs
from labrys.control.cli.new.ci.programs import programs_for
from labrys.control.cli.new.ci.python_packages import packages_for
from labrys.control.environments.docker.containers import compose
from labrys.control.errors import MachineError

pytestmark = pytest.mark.integration

SYSTEM = """
from labrys.system import JsonClient, ProcessSystem, invariant, operation

class Shop(ProcessSystem):
    only_nodes = 1
    {setting}
    def command(self, node):
        return {command}
    def client(self, node, access):
        {in_client}
        return Browser(self.url(node), access.timeout_s)

class Browser(JsonClient):
    @operation
    def look(self):
        self.call("GET", "/", raw=True)
    @invariant
    def answers(self):
        assert self.call("GET", "/", raw=True).content
"""


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """An empty Python environment, and an empty project as the current folder."""
    (folder := tmp_path / "env/lib/site-packages").mkdir(parents=True)
    monkeypatch.syspath_prepend(folder)
    (tmp_path / "shop").mkdir()
    monkeypatch.chdir(tmp_path / "shop")
    return folder


def write(path: Path, text: str = "", mode: int = 0o644) -> Path:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    path.chmod(mode)
    return path


def install(site: Path, name: str, *files: str, requires: str = "", **direct_url: object) -> Path:
    """Make a package with empty files, and return the first of them."""
    info = site / f"{name}-1.0.dist-info"
    write(info / "METADATA", f"Name: {name}\nVersion: 1.0\n{requires}")
    write(info / "RECORD", "".join(f"{file},,\n" for file in files))
    write(info / "top_level.txt", name)
    if direct_url:
        write(info / "direct_url.json", json.dumps(direct_url))
    return [*(write(site / file, mode=0o755).resolve() for file in files), info][0]


def new(command: str, setting: str = "", in_client: str = "") -> tuple[str, str]:
    """Return the steps of the job for a system, and the warnings."""
    write(Path("shop.py"), SYSTEM.format(command=command, setting=setting, in_client=in_client))
    done = CliRunner().invoke(cli, ["new", "shop", "--ci", "gitlab"], catch_exceptions=False)
    assert done.exit_code == 0, done.output
    steps = yaml.safe_load(Path(".gitlab-ci.yml").read_text())["labrys"]["script"]
    warnings = (line for line in done.output.splitlines() if line.startswith("warning"))
    return "\n".join(steps), "\n".join(warnings)


def requirements(*files: Path) -> list[str]:
    return [origin.requirement for origin in packages_for(files, ()).origins]


@pytest.mark.integration(needs="native")
def test_the_job_has_what_only_a_run_shows(site: Path, tmp_path: Path) -> None:
    helper = write(tmp_path / "bin/migrate", "#!/bin/sh\n", 0o755)
    # Both packages are installed with the tests, and no file imports either of them.
    script = f"{helper} && {sys.executable} -m iniconfig.exceptions && exec $0 -m http.server"
    steps, warnings = new(
        f"['sh', '-c', {script!r}, self.python(node)]", in_client="__import__('element' + 'path')"
    )
    assert "iniconfig==" in steps
    assert "elementpath==" in steps
    assert "pytest" not in steps
    assert f"the CI job cannot install {helper}," in warnings
    assert "trial run" not in warnings
    assert {path.name for path in Path().iterdir()} == {
        *("shop.py", "shop-nightly.yaml", ".gitlab-ci.yml")
    }


@pytest.mark.parametrize("setting", ["only_env = 'netns'", ""])
def test_without_a_run_the_job_is_a_guess_and_says_so(site, monkeypatch, setting):
    def refuse() -> int:
        raise OSError(errno.EPERM, "forbidden")

    monkeypatch.setattr(opened, "_install_filter", refuse)
    script = install(site, "server", "../../bin/serve")
    monkeypatch.setenv("PATH", str(script.parent), prepend=os.pathsep)
    for name in ("worker", "dialect", "unused"):
        install(site, name, f"{name}.py")
    steps, warnings = new("['serve', '-k', 'worker.pool:Pool', 'sql+dialect://db']", setting)
    assert " dialect==1.0 server==1.0 worker==1.0\n" in steps
    assert "the CI job may lack packages and programs, because shop did not complete" in warnings


def test_the_files_of_descendants_are_recorded_but_not_those_of_git(tmp_path: Path) -> None:
    read, unread = write(tmp_path / "read"), write(tmp_path / "settings", "[a]\nb = c")
    (tmp_path / "link").symlink_to(read)
    script = "cat link absent; git config --file settings a.b"
    files: set[Path] = set()
    said = opened.watch(
        lambda: subprocess.run(["sh", "-c", script], cwd=tmp_path, capture_output=True).stdout,
        files,
        30,
    )
    assert said == b"c\n"
    assert {read, Path("/bin/sh").resolve()} <= files
    assert unread not in files


def test_a_run_that_hangs_is_ended() -> None:
    with pytest.raises(MachineError, match="did not end within"):
        opened.watch(lambda: time.sleep(60), set(), 0.1)


def test_a_package_counts_if_its_code_is_opened(site: Path) -> None:
    install(site, "cached", "cached/__init__.py")
    compiled = write(site / "cached/__pycache__/__init__.cpython-311.pyc")
    script = install(site, "server", "../../bin/serve")
    listed = install(site, "plugin", "plugin-1.0.dist-info/entry_points.txt")
    started = install(site, "hook", "hook.pth")
    assert requirements(compiled, script, listed, started) == ["cached==1.0", "server==1.0"]


def test_the_lists_of_the_project_are_completed(site: Path) -> None:
    used = [install(site, name, f"{name}.py") for name in ("listed", "forgotten")]
    install(site, "declared", "declared.py")
    write(Path("requirements.txt"), "listed>=1\n# forgotten\n")
    write(Path("pyproject.toml"), "[project]\ndependencies = ['declared>=1', 'labrys']")
    assert requirements(*used) == ["declared==1.0", "forgotten==1.0"]


def test_a_local_package_is_never_asked_of_an_index_in_silence(site: Path, tmp_path: Path) -> None:
    editable = {"dir_info": {"editable": True}}
    install(site, "shop", requires="Requires-Dist: shared", url=Path.cwd().as_uri(), **editable)
    install(site, "shared", url=write(tmp_path / "shared/x.py").parent.as_uri(), **editable)
    gone = install(site, "gone", "gone.py", url="file:///gone.whl", archive_info={})
    write(Path("requirements.txt"), "shared")
    found = packages_for([write(Path.cwd() / "src/shop/app.py"), gone], ())
    assert [(each.requirement, each.doubt is not None) for each in found.origins] == [
        ("gone==1.0", True),
        (str(tmp_path / "shared"), True),
        ("--editable=./.", False),
    ]


def test_programs_of_the_distribution_are_installed_by_names_that_last(site, tmp_path, monkeypatch):
    server, other = (write(tmp_path / name, mode=0o755) for name in ("db/15/bin/dbd", "vendord"))
    library, shell = write(tmp_path / "libicu.so.72"), write(tmp_path / "dash", mode=0o755)
    monkeypatch.setenv("PATH", str(server.parent), prepend=os.pathsep)
    printed = {
        "--search": f"db-15: {server}\nvendor: {other}\nlibicu72:amd64: {library}\ndash: {shell}",
        "--show": "db-15;no optional;libicu72 (>= 72) \ndash;yes required; ",
        "indextargets": "http://deb/ Debian\nhttp://vendor/ Vendor",
        "madison": " db | 15 | http://deb x/main amd64 Packages\n"
        "vendor | 1 | http://vendor x/main amd64 Packages",
    }
    monkeypatch.setattr(programs, "_output", lambda tool, word, *more: printed[word])
    found = programs_for([server, other, library, shell])
    assert found.debian == ["db"]
    assert ["db-15" in found.doubts[0], "vendor is not from" in found.doubts[1]] == [True, True]
    job = new_ci.job_with("github", Path("suite"), new_ci._Needs([], programs=found))[1]
    runs = [step.get("run", "") for step in yaml.safe_load(job)["jobs"]["labrys"]["steps"]]
    assert "sudo apt-get install --yes db" in runs
    (path,) = (run.partition("labrys suite")[0] for run in runs if "labrys suite" in run)
    (tmp_path / "db/15").rename(tmp_path / "db/16")
    subprocess.run(["/bin/sh", "-c", f"{path} env dbd"], env={"PATH": os.defpath}, check=True)


def test_files_that_a_clone_lacks_are_named(site: Path, tmp_path: Path) -> None:
    git(Path(), "init")
    write(Path(".gitignore"), "target")
    (tmp_path / "conda/conda-meta").mkdir(parents=True)
    executable = ("shop/target/built", "shop/start", "conda/bin/etcd", "conda/lib/libz.so.1")
    files = [*(write(tmp_path / name, mode=0o755) for name in executable), write(tmp_path / "conf")]
    conda, outside, ignored = programs_for(files).doubts
    assert f"{tmp_path}/conda/bin/etcd, which is from conda" in conda
    assert f"uses {tmp_path}/conf from outside" in outside
    assert "uses target/built, which git ignores" in ignored


def test_containers_are_not_started_and_their_missing_files_are_named(site, tmp_path, monkeypatch):
    monkeypatch.setattr(compose, "command", lambda: None)
    monkeypatch.setattr(new_ci, "_is_built_here", lambda image: False)
    git(Path(), "init")
    write(Path(".gitignore"), "*.env")
    write(Path("db.env"))
    write(tmp_path / "schema/1.sql")
    service = {"image": "db", "env_file": "db.env", "volumes": ["../schema:/schema:ro"]}
    write(Path("db.yaml"), json.dumps({"services": {"a": service}}))
    said = CliRunner().invoke(cli, ["new", "db", "--compose", "db.yaml", "--ci", "github"]).output
    assert "db runs in containers, so there was no trial run" in said
    assert "uses db.env, which git ignores" in said
    assert f"uses {tmp_path}/schema from outside" in said
