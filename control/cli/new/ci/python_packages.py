"""The Python packages that a test uses, and that labrys does not bring along."""

import csv
import json
import re
import sys
import tomllib
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from importlib.metadata import Distribution, distributions, packages_distributions
from importlib.util import find_spec
from pathlib import Path
from typing import Final
from urllib.parse import unquote, urlsplit

import msgspec

from labrys.control.cli.new.ci.indexes import Source, file_of, other_sources
from labrys.control.cli.new.ci.origins import Origin, origin_at, origin_of

REQUIREMENTS: Final = Path("requirements.txt")
INDEX_VARIABLE: Final = "LABRYS_INDEX_URL"
_SITES: Final = ("site-packages", "dist-packages")
_OF_DEBIAN: Final = Path("/usr/lib/python3/dist-packages")
_OF_EVERY_START: Final = re.compile(r"\.pth$|\.(dist|egg)-info/|_distutils_hack/|__editable__")
"""Files that Python or a search for plug-ins opens, whether or not their package is used."""


class PythonPackages(msgspec.Struct, frozen=True):
    """What pip has to install."""

    origins: list[Origin]
    doubts: list[str]
    other_files: set[Path]
    """The used files that belong to no Python package."""
    needs_own_index: bool = False
    """Whether some may be private, so that the job must not ask PyPI for them."""


def packages_for(files: Collection[Path], modules: Collection[str]) -> PythonPackages:
    """Return the packages that have these real files and these top-level modules.

    The installed dependencies in `pyproject.toml` count too. A package from an index is left out
    if labrys or `requirements.txt` installs it anyway.
    """
    own_sites = [Path(folder).resolve() for folder in sys.path]
    other_sites = sorted({*filter(None, map(_site_of, files))} - {*own_sites, _OF_DEBIAN})
    found = [*distributions(path=[*map(str, (*own_sites, *other_sites))])]
    installed = {_name(each.name or ""): each for each in reversed(found)}
    providers = packages_distributions()
    # An editable installation may not say which modules it has.
    located = {module: _file_of(module) for module in modules if module not in providers}
    owners = _owners({*files, *filter(None, located.values())}, found)
    names = {name for file, name in owners.items() if not _OF_EVERY_START.search(str(file))}
    names.discard("typing-extensions")  # msgspec loads it in every run, if it is installed.
    names |= {_name(name) for module in modules for name in providers.get(module, ())}
    names |= {*map(_name, _declared())}
    # Some drivers load their compiled part only when they connect, as psycopg does psycopg-binary.
    names |= {f"{name}-binary" for name in names}
    names.discard("labrys")
    listed = REQUIREMENTS.read_text(errors="replace") if REQUIREMENTS.is_file() else ""
    of_labrys, needed = (_with_dependencies(each, installed) for each in ({"labrys"}, names))
    covered = of_labrys | {*map(_name, listed.splitlines())}
    sources = other_sources(REQUIREMENTS)
    origins, by_name = [], [f"the packages in {REQUIREMENTS}"] if listed else []
    for name in sorted(_with_dependencies(needed | covered, installed) - {"labrys"}):
        package = installed[name]
        origin = None if name in of_labrys else _from_folder(package, sources)
        origin = origin or (_unless_from_index(package) if name in needed else None)
        pinned = f"{package.name}=={package.version}"
        if origin or (name in names and name not in covered):
            origins.append(origin or Origin(pinned))
        if name not in covered and (origin.requirement == pinned if origin else name in needed):
            by_name.append(pinned)
    needs_own_index = bool(by_name) and any(source.folder is None for source in sources)
    doubts = [
        f"{module} is imported, but not installed here; add its package to the CI job's "
        "`pip install` line"
        for module, file in sorted(located.items())
        if file is None and _name(module) not in covered
    ]
    doubts += (
        f"the test also uses the Python environment of {site}; the CI job installs these packages "
        "beside labrys, so start them with self.python(node) or through PATH"
        for site in other_sites
    )
    if sources and by_name:
        doubts.append(_doubt_about_sources(sources, ", ".join(by_name), needs_own_index))
    others = {file for file in {*files, *filter(None, located.values())} if file not in owners}
    sites = {*own_sites, *other_sites}
    others = {file for file in others if _site_of(file) not in sites}
    return PythonPackages(origins, doubts, others, needs_own_index)


def _from_folder(package: Distribution, sources: Iterable[Source]) -> Origin | None:
    """Return how a job gets a package that pip has found with `--find-links`, or None."""
    for source in sources if package.read_text("direct_url.json") is None else ():
        if file := file_of(package, source):
            origin = origin_at(file, Path())
            doubt = (
                f"{package.name} is in a folder that {source.setting} names, and may be private; "
                f"the CI job installs {origin.requirement} instead of asking PyPI"
            )
            return msgspec.structs.replace(origin, doubt=doubt)
    return None


def _doubt_about_sources(sources: Iterable[Source], packages: str, needs_own_index: bool) -> str:
    settings = ", ".join(dict.fromkeys(source.setting for source in sources))
    why = f"this machine also installs packages from a source other than PyPI ({settings})"
    if not needs_own_index:
        return f"{why}; the CI job asks PyPI for {packages}, so check that they are public"
    return (
        f"{why}, so the CI job does not ask PyPI for {packages}. Set the CI secret "
        f"{INDEX_VARIABLE} to an index that has them; if all are public, remove --index-url from "
        "the job instead"
    )


def _unless_from_index(package: Distribution) -> Origin | None:
    """Return how a job gets a package, or None if it came from a package index."""
    if (origin := origin_of(package, Path())) is not None:
        if origin.requirement.startswith("./") and _editable_folder(package):
            # A wheel of the project may lack files that the test reads from its folder.
            return Origin(f"--editable={origin.requirement}")
        return origin
    if package.read_text("direct_url.json") is None and "+" not in package.version:
        return None
    pinned = f"{package.name}=={package.version}"
    return Origin(
        pinned,
        f"{pinned} did not come from PyPI, and its source is unknown or gone; check that PyPI has "
        "this package, or replace it in the CI job's `pip install` line",
    )


def _owners(files: Collection[Path], packages: Iterable[Distribution]) -> dict[Path, str]:
    """Return the names of the packages that have these files."""
    by_source = {str(_source_of(file)): file for file in files} | {str(f): f for f in files}
    owners: dict[Path, str] = {}
    folders: dict[Path, str] = {}
    for package in packages:
        name, site = _name(package.name or ""), Path(str(package.locate_file("")))
        for path, *_ in filter(None, csv.reader((package.read_text("RECORD") or "").splitlines())):
            whole = str((site / path).resolve()) if path.startswith("..") else f"{site}/{path}"
            if whole in by_source:
                owners.setdefault(by_source[whole], name)
        if package.read_text("RECORD") is None and site.name in _SITES:  # as from Debian
            for module in (package.read_text("top_level.txt") or "").split():
                folders[site / module] = folders[site / f"{module}.py"] = name
        if name != "labrys" and (folder := _editable_folder(package)):
            folders[folder] = name
    for source, file in by_source.items() if folders else ():
        around = (each for each in (Path(source), *file.parents) if each in folders)
        # The project's folder may also have the virtual environment, and programs that it builds.
        if (folder := next(around, None)) and _is_module_in(Path(source), folder):
            owners.setdefault(file, folders[folder])
    return owners


def _is_module_in(file: Path, folder: Path) -> bool:
    return file.suffix in (".py", ".so") and _site_of(file) == _site_of(folder)


def _source_of(file: Path) -> Path:
    if file.parent.name != "__pycache__":
        return file
    return file.parent.with_name(f"{file.name.partition('.')[0]}.py")


def _site_of(file: Path) -> Path | None:
    return next((folder for folder in file.parents if folder.name in _SITES), None)


def _editable_folder(package: Distribution) -> Path | None:
    with suppress(ValueError, KeyError, TypeError):  # It is not editable.
        record = json.loads(package.read_text("direct_url.json") or "{}")
        if record["dir_info"]["editable"]:
            return Path(unquote(urlsplit(record["url"]).path)).resolve()
    return None


def _file_of(module: str) -> Path | None:
    """Return the file of a top-level module without importing it, or None."""
    with suppress(ImportError, ValueError):
        if (spec := find_spec(module)) and spec.origin and spec.has_location:
            return Path(spec.origin).resolve()
    return None


def _declared() -> Iterator[str]:
    with suppress(OSError, ValueError, KeyError, TypeError):  # The project declares none.
        project = tomllib.loads(Path("pyproject.toml").read_text())["project"]
        yield from map(str, project["dependencies"])


def _with_dependencies(names: Iterable[str], installed: Mapping[str, Distribution]) -> set[str]:
    """Return the installed packages among these, and all that they require unconditionally."""
    found = [name for name in names if name in installed]
    for name in found:  # which grows
        required = {_name(line) for line in installed[name].requires or () if ";" not in line}
        found += (required & installed.keys()) - {*found}
    return {*found}


def _name(requirement: str) -> str:
    """Return the name that a requirement begins with, normalized."""
    return re.sub(r"[-_.]+", "-", re.split(r"[^\w.-]", requirement.strip())[0]).lower()
