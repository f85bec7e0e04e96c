"""Packages are fetched once, as whoever runs labrys; what cannot be had is one clear error."""

import json
import os
import platform
import shutil
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from tests.control.nemesis.nemesis_fakes import FakeEnvironment
from tests.control.systems.programs import program

from labrys.control.environments.base import Output
from labrys.control.errors import MachineError
from labrys.control.systems.builtin.mongodb import MongoDb
from labrys.control.systems.builtin.redis import Redis
from labrys.control.systems.install import packages

pytestmark = pytest.mark.integration

CREATE = '/bin/mkdir "$4" "$4/bin" && echo "$@" >"$4/bin/db"'
"""Like older micromambas, it refuses a prefix that exists. It writes the prefix into a file."""
needs_dpkg = pytest.mark.skipif(shutil.which("dpkg-deb") is None, reason="no dpkg-deb here")


@pytest.fixture(autouse=True)
def cache(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    return tmp_path / "cache"


@pytest.fixture
def bin_dir(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A folder of programs that come before all others."""
    folder = tmp_path / "bin"
    folder.mkdir()
    monkeypatch.setenv("PATH", f"{folder}{os.pathsep}{os.environ['PATH']}")
    return folder


def archive(tmp_path: Path, name: str) -> Path:
    """A Debian package with a program, another name for it, and a library."""
    tree = tmp_path / name
    program(tree / "usr/bin" / name, "echo here")
    (tree / "usr/bin" / f"{name}-too").symlink_to(name)
    library = tree / "usr/lib/x86_64-linux-gnu/libthing.so.1.2"
    library.parent.mkdir(parents=True)
    library.write_bytes(b"\x7fELF")
    (library.parent / "libthing.so.1").symlink_to(library.name)
    control = tree / "DEBIAN/control"
    control.parent.mkdir()
    control.write_text(
        f"Package: {name}\nVersion: 1\nArchitecture: all\nMaintainer: x <x@x>\nDescription: x\n"
    )
    made = tmp_path / f"{name}_1_all.deb"
    command = ["dpkg-deb", "--build", "--root-owner-group", str(tree), str(made)]
    subprocess.run(command, check=True, capture_output=True)
    return made


@needs_dpkg
def test_debian_package_is_fetched_once_and_then_kept(
    tmp_path: Path, bin_dir: Path, cache: Path
) -> None:
    program(bin_dir / "apt-get", f"echo x >>{tmp_path}/calls; cp {archive(tmp_path, 'db')} .")
    folder = packages.debian(["db"], "fix it")
    assert folder == packages.debian(["db"], "fix it")
    assert (tmp_path / "calls").read_text() == "x\n"
    assert folder.parent == cache / "labrys/packages/debian"
    assert list(folder.parent.iterdir()) == [folder], "work is left over"
    found = packages.programs(folder)
    assert sorted(found) == ["db", "db-too"]
    for path in found.values():
        assert subprocess.run([path], capture_output=True, check=True).stdout == b"here\n"
    assert sorted(packages.libraries(folder)) == ["libthing.so.1"]


@needs_dpkg
def test_dependencies_are_fetched_but_for_those_that_every_node_has(
    tmp_path: Path, bin_dir: Path
) -> None:
    made = [archive(tmp_path, name) for name in ("db", "helper", "libc6")]
    program(
        bin_dir / "apt-get",
        'if [ "$1" = download ]; then shift 4; for name; do cp '
        f"{tmp_path}/${{name}}_1_all.deb .; done; exit; fi\n"
        "uri() { echo \"'http://debian/$1' $1_1_all.deb 10 MD5Sum:0\"; }\n"
        'uri libc6; for last; do :; done; [ "$last" != db ] || { uri helper; uri db; }',
    )
    assert len(made) == 3
    folder = packages.debian(["db"], "fix it", with_dependencies=True)
    assert (
        {"db", "helper"}
        <= set(packages.programs(folder))
        < {"db", "db-too", "helper", "helper-too", "libc6"}
    )


def test_many_packages_have_a_folder_with_a_short_name(bin_dir: Path) -> None:
    program(bin_dir / "apt-get", "exit 0")
    names = [f"library-with-a-long-name-{number}" for number in range(20)]
    assert packages.debian(names, "fix it") != packages.debian([*names, "one-more"], "fix it")


def test_package_that_apt_does_not_know_is_named_with_the_mend(bin_dir: Path, cache: Path) -> None:
    program(bin_dir / "apt-get", "echo 'E: Unable to locate package nosuch' >&2; exit 100")
    program(bin_dir / "dpkg-deb", "exit 1")
    with pytest.raises(MachineError) as caught:
        packages.debian(["nosuch"], "or build it yourself")
    assert str(caught.value) == (
        "cannot download the Debian packages nosuch: E: Unable to locate package nosuch; "
        "running `apt-get update` as root may help; or build it yourself"
    )
    assert not list((cache / "labrys/packages/debian").iterdir()), "half a package is kept"


def test_machine_without_apt_is_told_so(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(
        MachineError,
        match=r"the Debian packages db: missing on this machine: apt-get, dpkg-deb; fix it",
    ):
        packages.debian(["db"], "fix it")


def test_cache_that_cannot_be_written_is_told(cache: Path) -> None:
    cache.write_text("a file")
    with pytest.raises(MachineError, match=r"db: cannot store them in .*cache/labrys"):
        packages.debian(["db"], "fix it")


def test_package_that_pip_cannot_have_is_named(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    program(tmp_path / "python", "echo 'ERROR: No matching distribution' >&2; exit 1")
    monkeypatch.setattr(sys, "executable", str(tmp_path / "python"))
    with pytest.raises(
        MachineError, match=r"cannot download the PyPI packages nosuch: ERROR: No matching"
    ):
        packages.pypi("nosuch", "fix it")


def test_release_of_conda_forge_is_installed_by_the_first_program_that_is_there(
    bin_dir: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PATH", str(bin_dir))
    with pytest.raises(MachineError, match=r"or conda on PATH; install one of .*; fix it$"):
        packages.conda("db=1.2", "fix it")
    program(bin_dir / "conda", CREATE)
    folder = packages.conda("db=1.2", "fix it")
    assert (folder / "bin/db").read_text() == (
        f"create --yes --prefix {folder} --override-channels --channel conda-forge db=1.2\n"
    )


def test_different_requests_have_different_folders(
    bin_dir: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    program(bin_dir / "micromamba", CREATE)
    program(bin_dir / "apt-get", "exit 0")
    program(bin_dir / "dpkg-deb", "exit 1")
    found = [packages.conda(f"db{sign}1.16", "") for sign in "<>="]
    found += [packages.debian(names, "") for names in (["a", "b"], ["a+b"], ["a-b"], [])]
    upgraded = {"ID": "debian", "VERSION_CODENAME": "later"}
    monkeypatch.setattr(platform, "freedesktop_os_release", lambda: upgraded)
    found.append(packages.debian(["a", "b"], ""))
    assert len(set(found)) == len(found)


def test_creation_that_was_killed_is_done_again(bin_dir: Path) -> None:
    program(bin_dir / "micromamba", '/bin/mkdir -p "$4/half"; kill -KILL $PPID')
    script = f"from {packages.__name__} import conda; conda('db', '')"
    assert subprocess.run([sys.executable, "-c", script], check=False).returncode == -signal.SIGKILL
    program(bin_dir / "micromamba", CREATE)
    assert [path.name for path in packages.conda("db", "").glob("[!.]*")] == ["bin"]


def test_those_who_ask_at_once_wait_for_one_creation(bin_dir: Path, tmp_path: Path) -> None:
    program(bin_dir / "micromamba", f"echo x >>{tmp_path}/calls; sleep 0.2; {CREATE}")
    with ThreadPoolExecutor(3) as pool:
        found = pool.map(lambda _: (packages.conda("db", "") / "bin/db").exists(), range(3))
        assert list(found) == [True] * 3
    assert (tmp_path / "calls").read_text() == "x\n"


def test_without_a_program_for_conda_forge_no_other_version_is_suggested(
    bin_dir: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PATH", str(bin_dir))
    with pytest.raises(MachineError, match=r"on PATH; install one of [^;]*$"):
        MongoDb.fetch("netns", MongoDb.parse_options({}))
    with pytest.raises(
        MachineError, match=r"install one of .*; or leave out the option `version`$"
    ):
        Redis.fetch("netns", Redis.parse_options({"version": "7.2.4"}))
    program(bin_dir / "conda", "exit 1")
    with pytest.raises(MachineError, match=r"exit 1; try another version$"):
        MongoDb.fetch("netns", MongoDb.parse_options({}))


def test_releases_are_listed_from_the_oldest(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for version in ("1.9", "1.10", "1.2"):
        (tmp_path / f"thing-{version}-py3-none-any.whl").touch()
    monkeypatch.setenv("PIP_NO_INDEX", "1")
    monkeypatch.setenv("PIP_FIND_LINKS", str(tmp_path))
    assert packages.pypi_releases("thing") == ["1.2", "1.9", "1.10"]
    with pytest.raises(MachineError, match="the releases of another"):
        packages.pypi_releases("another")


def test_releases_of_conda_forge_are_listed_from_the_oldest(bin_dir, monkeypatch):
    monkeypatch.setenv("PATH", str(bin_dir))
    with pytest.raises(MachineError, match=r"releases of db .* needs micromamba or mamba"):
        packages.conda_releases("db")
    found = json.dumps([{"version": "1.10", "build": "0"}, *({"version": "1.9"},) * 2])
    program(bin_dir / "conda", f"echo '{{\"db\": {found}}}'")
    assert packages.conda_releases("db") == ["1.9", "1.10"]
    program(bin_dir / "micromamba", f'echo \'{{"result": {{"pkgs": {found}}}}}\'')
    assert packages.conda_releases("db") == ["1.9", "1.10"]
    program(bin_dir / "micromamba", 'echo \'{"result": {"pkgs": []}}\'')
    with pytest.raises(MachineError, match="db on conda-forge: there is no such package"):
        packages.conda_releases("db")


def test_candidate_is_older_than_its_release():
    mixed = ["1.10.1", "1.10", "1.9", "1.10rc2"]
    assert packages.oldest_first(mixed) == ["1.9", "1.10rc2", "1.10", "1.10.1"]


def test_a_program_that_a_node_cannot_run_is_refused_with_the_reason() -> None:
    # Debian 13's Redis on Debian 12.
    said = "redis-server: libc.so.6: version `GLIBC_2.38' not found (required by redis-server)\n"
    env = FakeEnvironment()
    env.answers["n2"] = Output(0, said, "")
    system = Redis(env, seed=1)
    system._assert_runs("n1")
    with pytest.raises(
        MachineError, match=r"n2: redis-server .*GLIBC_2\.38.*Use nodes with the same"
    ):
        system._assert_runs("n2")
