"""Downloads programs and libraries on the machine that runs labrys, and caches them.

So nodes need no network. Nothing is installed: Debian packages are only unpacked, and PyPI packages
put into a folder, both below `~/.cache/labrys/packages`. It works for any user.
"""

import hashlib
import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from labrys.control.errors import MachineError
from labrys.control.forking import _kill_tree

_BARE: Final = ("apt", "base-files", "bash", "coreutils", "dpkg", "perl-base", "tar", "util-linux")
"""What every Debian has. Above all its C library must not be replaced."""
_CONDA_TOOLS: Final = ("micromamba", "mamba", "conda")
_CONDA_FORGE: Final = ("--override-channels", "--channel", "conda-forge")
_FETCHED_WITHIN_S: Final = 300.0
_NAME_CHARS_MAX: Final = 150
_SAID_AT_MOST: Final = 600  # characters of a failed program's output in a message


def cache() -> Path:
    """Return the cache folder."""
    base = os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache"
    return Path(base, "labrys", "packages")


def debian(packages: Sequence[str], otherwise: str, *, with_dependencies: bool = False) -> Path:
    """Return a folder with the files of these Debian packages; downloads them if necessary.

    `with_dependencies`: also those of all packages that they need and that a bare Debian does not
    have, with all programs and libraries in `usr`. Raises MachineError with the reason, followed by
    the hint `otherwise`.
    """
    if with_dependencies:
        return _kept("debian-whole", packages, _unpack_with_dependencies, otherwise)
    return _kept("debian", packages, _unpack_debian, otherwise)


def pypi(requirement: str, otherwise: str) -> Path:
    """Return a folder for PYTHONPATH with a PyPI package, without its dependencies.

    Raises MachineError like `debian`.
    """
    return _kept("pypi", (requirement,), _install_from_pypi, otherwise)


def conda(requirement: str, otherwise: str) -> Path:
    """Return a folder with a package of conda-forge and all that it needs, such as `etcd=3.4.16`.

    Raises MachineError like `debian`, also without a program that installs such packages.
    """
    return _kept("conda", (requirement,), _install_from_conda, otherwise)


def pypi_releases(package: str) -> list[str]:
    """Return the releases of a PyPI package, the oldest first. Raises MachineError."""
    command = [sys.executable, "-m", "pip", "index", "versions", package]
    listed = _call(command, Path.cwd(), f"the releases of {package}", "is the index reachable?")
    versions = re.search(r"^Available versions: (.*)$", listed, re.MULTILINE)
    return versions[1].split(", ")[::-1] if versions else []


def conda_releases(package: str) -> list[str]:
    """Return the releases of a package of conda-forge, the oldest first. Raises MachineError."""
    what = f"the releases of {package} on conda-forge"
    otherwise = "is conda-forge reachable?"
    command = [_conda_tool(what, "install one"), "search", "--json", *_CONDA_FORGE, package]
    listed = json.loads(_call(command, Path.cwd(), what, otherwise))
    # micromamba, then conda
    found = listed["result"]["pkgs"] if "result" in listed else listed[package]
    if not found:
        raise MachineError(f"{what}: there is no such package")
    return oldest_first(each["version"] for each in found)


def oldest_first(versions: Iterable[str]) -> list[str]:
    """Return each version once, in order: 1.9, 1.10rc1, 1.10."""

    def parts(version: str) -> list[tuple[int, str]]:
        found = re.findall(r"\d+|[a-z]+", version)
        return [*((int(part), "") if part.isdigit() else (-1, part) for part in found), (0, "")]

    return sorted(set(versions), key=parts)


def programs(folder: Path) -> dict[str, Path]:
    """Return the programs in a folder of Debian packages, by name."""
    return {
        path.name: path
        for place in ("bin", "usr/bin", "usr/sbin", "usr/lib/postgresql/*/bin")
        for path in sorted(folder.glob(f"{place}/*"))
        if path.is_file()
    }


def libraries(folder: Path) -> dict[str, Path]:
    """Return the shared libraries in a folder of Debian packages, by the name that programs use.

    This name is usually a link; its target is not listed again.
    """
    found = [
        path
        for place in ("lib", "usr/lib")
        for path in sorted((folder / place).glob("*/*.so*"))
        if path.is_file()
    ]
    linked = {path.resolve() for path in found if path.is_symlink()}
    return {path.name: path for path in found if path.is_symlink() or path.resolve() not in linked}


def _kept(
    kind: str,
    names: Sequence[str],
    get: Callable[[Sequence[str], Path, str], None],
    otherwise: str,
) -> Path:
    folder = cache() / kind / _folder_name(names)
    if folder.is_dir():
        return folder
    try:
        folder.parent.mkdir(parents=True, exist_ok=True)
        with TemporaryDirectory(prefix=".getting-", dir=folder.parent) as work:
            made = Path(work, "made")
            made.mkdir()
            get(names, made, otherwise)
            if not folder.is_dir():
                made.rename(folder)
    except OSError as error:
        if not folder.is_dir():  # otherwise another process was faster
            raise MachineError(
                f"{', '.join(names)}: cannot store them in {folder}: {error}"
            ) from error
    return folder


def _folder_name(names: Sequence[str]) -> str:
    name = "+".join(re.sub(r"[^\w.-]", "-", name) for name in names)
    digest = hashlib.sha256(name.encode()).hexdigest()[:12]
    return name if len(name) <= _NAME_CHARS_MAX else f"{name[:_NAME_CHARS_MAX]}-{digest}"


def _debian_tools_for(names: Sequence[str], otherwise: str) -> str:
    """Return what is downloaded, in words. Raises MachineError without the programs for it."""
    what = f"the Debian packages {' and '.join(names)}"
    if missing := [tool for tool in ("apt-get", "dpkg-deb") if shutil.which(tool) is None]:
        raise MachineError(f"{what}: missing on this machine: {', '.join(missing)}; {otherwise}")
    return what


def _unpack_debian(names: Sequence[str], into: Path, otherwise: str) -> None:
    work = into.parent
    what = _debian_tools_for(names, otherwise)
    # As root, apt would download as another user, who may not write here.
    _call(
        ["apt-get", "download", "-qq", "-o", "APT::Sandbox::User=root", *names],
        work, what, f"running `apt-get update` as root may help; {otherwise}",
    )  # fmt: skip
    for archive in sorted(work.glob("*.deb")):
        _call(["dpkg-deb", "--extract", archive.name, str(into)], work, what, otherwise)


def _unpack_with_dependencies(names: Sequence[str], into: Path, otherwise: str) -> None:
    needed = _needed(names, into.parent, otherwise)
    _unpack_debian(sorted(needed - _needed(_BARE, into.parent, otherwise)), into, otherwise)
    for place in ("bin", "lib", "sbin"):  # On a Debian these are links to the folders in `usr`.
        if (into / place).is_dir():
            shutil.copytree(into / place, into / "usr" / place, symlinks=True, dirs_exist_ok=True)
            shutil.rmtree(into / place)


def _needed(names: Sequence[str], work: Path, otherwise: str) -> set[str]:
    """Return these packages and all that they depend on, as if nothing were installed."""
    what = _debian_tools_for(names, otherwise)
    status = work / "status"
    status.touch()
    listed = _call(
        [
            *("apt-get", "install", "--print-uris", "--quiet=2", "--yes"),
            *("--no-install-recommends", "-o", f"Dir::State::status={status}"),
            *("-o", f"Dir::Cache::archives={work}", "-o", "Debug::NoLocking=1", *names),
        ],
        work, what, f"running `apt-get update` as root may help; {otherwise}",
    )  # fmt: skip
    return {line.split()[1].partition("_")[0] for line in listed.splitlines() if "'" in line}


def _install_from_pypi(names: Sequence[str], into: Path, otherwise: str) -> None:
    command = [
        *(sys.executable, "-m", "pip", "install", "--quiet", "--disable-pip-version-check"),
        *("--no-deps", "--no-compile", "--target", str(into), *names),
    ]
    what = f"the PyPI packages {' and '.join(names)}"
    _call(command, into.parent, what, f"is the package index reachable? {otherwise}")


def _install_from_conda(names: Sequence[str], into: Path, otherwise: str) -> None:
    what = f"{' and '.join(names)} of conda-forge"
    tool = _conda_tool(what, otherwise)
    command = [tool, "create", "--yes", "--prefix", str(into), *_CONDA_FORGE, *names]
    _call(command, into.parent, what, otherwise)


def _conda_tool(what: str, otherwise: str) -> str:
    """Return the program for packages of conda-forge. Raises MachineError without one."""
    tool = next(filter(shutil.which, _CONDA_TOOLS), None)
    if tool is None:
        raise MachineError(f"{what}: needs {' or '.join(_CONDA_TOOLS)} on PATH; {otherwise}")
    return tool


def _call(command: Sequence[str], folder: Path, what: str, otherwise: str) -> str:
    """Return what a program printed. Raises MachineError if it failed."""
    with subprocess.Popen(
        command, cwd=folder, text=True,
        stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
    ) as program:  # fmt: skip
        try:
            out, err = program.communicate(timeout=_FETCHED_WITHIN_S)
            if program.returncode == 0:
                return out
            said = err.strip() or out.strip() or f"exit {program.returncode}"
        except subprocess.TimeoutExpired:
            said = f"not finished after {_FETCHED_WITHIN_S:g} s"
        finally:
            if program.poll() is None:
                _kill_tree(program.pid)
                program.wait()
    raise MachineError(f"cannot download {what}: {said[-_SAID_AT_MOST:]}; {otherwise}")
