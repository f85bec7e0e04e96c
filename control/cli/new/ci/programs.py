"""The programs and other files that a test uses: Debian packages, or files that CI will lack."""

import os
import re
import shutil
import subprocess
import sys
import sysconfig
from collections.abc import Collection, Iterable, Iterator, Mapping
from pathlib import Path
from typing import Final

import msgspec

from labrys.control.cli.new.ci.origins import top_of
from labrys.control.environments.scripts import search_path
from labrys.control.sim.native.launch import is_script_tool
from labrys.control.spec.project.seal import key_file
from labrys.control.spec.project.tested import some
from labrys.control.store.provenance.imports import is_installed
from labrys.control.systems.install.packages import cache

_PATH_OF_PACKAGES: Final = "/usr/sbin:/usr/bin:/sbin:/bin"
_ON_RUNNERS: Final = re.compile(
    r"(ca-certificates|file|git|locales(-all)?|media-types|netbase|openssl|procps|tzdata|zlib1g"
    r"|lib(bz2|c|crypt|db|expat|ffi|gcc-s|gdbm|lzma|mpdec|ncursesw|nsl|nss-.*|python.*|readline"
    r"|sqlite3|ssl|stdc\+\+|tinfo|tirpc|uuid|zstd)|python(-is-python3|[\d.]+-minimal)?)"
    r"[\d.-]*(t64)?"
)
"""What every CI runner has besides the essential packages: above all Python and its libraries."""
_OF_SIMULATOR: Final = ("mount", "nsenter", "setarch", "setpriv", "unshare")
_OF_MACHINE: Final = (
    "/dev",
    "/etc",
    "/proc",
    "/run",
    "/sys",
    "/usr/lib",
    "/usr/lib64",
    "/usr/share",
)
"""Folders whose settings and caches every machine has in some form."""
_RELEASE: Final = re.compile(r"(?<=[a-z])-[\d.]+$")
"""The end of a name such as postgresql-15, which the runner's distribution may not have."""


class Programs(msgspec.Struct, frozen=True):
    """What a job needs besides Python packages."""

    debian: list[str] = []
    """The packages to install with apt."""
    folders: list[str] = []
    """The folders to add to PATH: shell patterns, or paths relative to the project."""
    downloads_debian: bool = False
    """Whether the test itself downloads Debian packages, for which apt needs its lists."""
    doubts: list[str] = []


def programs_for(files: Iterable[Path]) -> Programs:
    """Return how a job gets these real paths. It clones the current repository."""
    project, downloads = top_of(Path()), cache().resolve()
    used = sorted(file for file in files if os.path.isfile(file) or os.path.isdir(file))
    used = [file for file in used if ".git" not in file.parts]  # labrys reads the commit there.
    used = [file for file in used if file != key_file().resolve()]  # Each machine makes its own.
    downloaded = {f.relative_to(downloads).parts[0] for f in used if f.is_relative_to(downloads)}
    used = [f for f in used if not f.is_relative_to(downloads.parent) and not _is_of_python(f)]
    inside = [file for file in used if file.is_relative_to(project) and file.is_file()]
    outside = [file for file in used if not file.is_relative_to(project)]
    programs = [*filter(_is_program, outside)]
    # /usr/bin/redis-server is a link to a file of another package.
    links = _links_to(programs)
    owners = _owners([*filter(Path.is_file, outside), *links])
    wanted = _wanted(owners, [*programs, *links])
    names = _names_on_runner(wanted)
    from_apt = [file for file in programs if names.get(owners.get(file, ""))]
    doubts = [
        *(doubt for each in wanted if (doubt := _doubt_about_package(each, names[each]))),
        *_doubts_about_files([file for file in outside if file not in owners]),
        *_doubts_about_ignored(inside),
    ]
    if "conda" in downloaded:
        doubts.append("the test downloads conda packages; add a step that installs micromamba")
    return Programs(
        debian=sorted({*filter(None, names.values())}),
        folders=[*dict.fromkeys(_folders([*from_apt, *filter(_is_program, inside)]))],
        downloads_debian=any(kind.startswith("debian") for kind in downloaded),
        doubts=doubts,
    )


def _is_of_python(file: Path) -> bool:
    """Whether the job gets a file by installing Python and labrys."""
    if file.suffix == ".pyc" or file == Path(sys.executable).resolve():
        return True
    if "dist-packages" in file.parts:
        return False  # Debian's own Python uses it.
    if is_installed(file) or file.is_relative_to(Path(sysconfig.get_path("stdlib")).resolve()):
        return True
    prefixes = {Path(each).resolve() for each in (sys.prefix, sys.base_prefix)} - {Path("/usr")}
    # A conda environment has other programs, too.
    return not _is_program(file) and not prefixes.isdisjoint(file.parents)


def _is_program(file: Path) -> bool:
    return file.is_file() and os.access(file, os.X_OK) and ".so" not in file.suffixes


def _folders(programs: Iterable[Path]) -> Iterator[str]:
    """Yield the folders of the programs that only the PATH of this machine leads to."""
    for program in programs:
        here, there = (
            shutil.which(program.name, path=p) for p in (search_path(), _PATH_OF_PACKAGES)
        )
        if here and not there and Path(here).resolve() == program:
            if program.is_relative_to(top_of(Path())):
                yield os.path.relpath(program.parent)
            else:
                yield re.sub(r"/[\d.]+/", "/*/", str(program.parent))


# ---- Debian packages -----------------------------------------------------------------------------


def _links_to(programs: Collection[Path]) -> list[Path]:
    folders = {Path(folder).resolve() for folder in _PATH_OF_PACKAGES.split(":")}
    links = (path for folder in folders for path in folder.glob("*") if path.is_symlink())
    return [link for link in links if Path(os.path.realpath(link)) in programs] if programs else []


def _owners(files: Iterable[Path]) -> dict[Path, str]:
    """Return the Debian packages that have these files."""
    # dpkg may know /usr/bin/sh only as /bin/sh.
    known_as = {
        path: file for file in files for path in (str(file), str(file).removeprefix("/usr"))
    }
    patterns = [re.sub(r"[][*?\\]", r"\\\g<0>", path) for path in known_as]
    listed = _output("dpkg-query", "--search", *patterns) if patterns else ""
    found = re.findall(r"^([a-z0-9][a-z0-9+.-]+)(?:[:,].*?)?: (/.*)$", listed, re.MULTILINE)
    return {known_as[path]: package for package, path in found if path in known_as}


def _wanted(owners: Mapping[Path, str], programs: Iterable[Path]) -> list[str]:
    """Return the packages to ask for. Libraries come with them, whatever their names are in CI."""
    fields = "${Package};${Essential} ${Priority};${Depends} ${Pre-Depends}\n"
    names = {*owners.values()}
    listed = _output("dpkg-query", "--show", f"--showformat={fields}", *names) if names else ""
    dependencies = set()
    for name, rank, required in (line.split(";") for line in listed.splitlines()):
        dependencies |= {*re.split(r"[ ,:|]+", required)}
        if not {"yes", "required"}.isdisjoint(rank.split()) or _ON_RUNNERS.fullmatch(name):
            names.discard(name)
    return sorted(names - (dependencies - {*map(owners.get, programs)}))


def _names_on_runner(packages: Collection[str]) -> dict[str, str | None]:
    """Return the name to install for each package, or None if the distribution does not have it."""
    if not packages:
        return {}
    general = {package: _RELEASE.sub("", package) for package in packages}
    targets = _output("apt-get", "indextargets", "--format", "$(REPO_URI) $(ORIGIN)")
    official = {*re.findall(r"^(\S+?)/? (?:Debian|Ubuntu)$", targets, re.MULTILINE)}
    if not official:  # apt has no lists here
        return {**general}
    listed = _output("apt-cache", "madison", *{*packages, *general.values()})
    offers = re.findall(r"^ *(\S+) \|.*\| (\S+?)/? .*Packages$", listed, re.MULTILINE)
    offered = {name for name, repository in offers if repository in official}
    return {
        package: next((name for name in (general[package], package) if name in offered), None)
        for package in packages
    }


def _doubt_about_package(package: str, name: str | None) -> str | None:
    if name is None:
        return (
            f"the package {package} is not from Debian or Ubuntu; add a step to the CI job that "
            "installs it"
        )
    if name != package:
        return (
            f"the CI job installs {name}, which may be another release than your {package}; do "
            "not rely on paths that contain the release"
        )
    if re.search(r"\d$|-\d", name):
        return f"the CI job installs {name}, which may have another name on the CI runner"
    return None


# ---- files without a package ---------------------------------------------------------------------


def _doubts_about_files(files: Iterable[Path]) -> Iterator[str]:
    others, prefixes = [], set()
    for file in files:
        if not _is_program(file):
            others.append(file)
        elif not is_script_tool(file.name) and file.name not in _OF_SIMULATOR:
            conda = {folder for folder in file.parents if (folder / "conda-meta").is_dir()}
            prefixes |= conda
            yield (
                f"the CI job cannot install {file}, which is "
                f"{'from conda' if conda else 'not from pip or apt'}; add a step that installs it"
            )
    explained = {*prefixes, *map(Path, _OF_MACHINE)}
    if missing := [str(file) for file in others if explained.isdisjoint((file, *file.parents))]:
        yield (
            f"the test uses {some(missing)} from outside the project; move such files into the "
            "project, or add a step to the CI job that provides them"
        )


def _doubts_about_ignored(files: Collection[Path]) -> Iterator[str]:
    names = "\0".join(os.path.relpath(file) for file in files)
    listed = _output("git", "check-ignore", "-z", "--stdin", given=names) if files else ""
    if ignored := listed.split("\0")[:-1]:
        yield (
            f"the test uses {some(ignored)}, which git ignores; add a step to the CI job that "
            "builds or provides such files"
        )


def _output(*command: str, given: str = "") -> str:
    """Return what a command prints, even if it fails; nothing if this machine lacks it."""
    try:
        done = subprocess.run(
            command, input=os.fsencode(given), capture_output=True, env=os.environ | {"LC_ALL": "C"}
        )
    except OSError:
        return ""
    return os.fsdecode(done.stdout)
