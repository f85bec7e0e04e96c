"""Makes wheels for the control container from the packages that are installed beside labrys.

A package in pure Python is packed as it is, so it needs no index and may be private. A package with
compiled code is downloaded for Linux, in the installed version.
"""

import re
import zipfile
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from importlib import import_module, metadata
from pathlib import Path
from typing import Final

from labrys.control.environments import wheels
from labrys.control.errors import MachineError

_LABRYS: Final = "labrys"
_WHOSE: Final = "control container"
_PARTS: Final = ("node", "checkers", "workloads", "control")
_BESIDE: Final = ("docker", "docs")
_UNUSED: Final = re.compile(r"extra == .(?!databases)")
"""The extras of labrys that the container does not need."""
_WHEEL: Final = "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n"


def needed(words: Iterable[str]) -> list[metadata.Distribution]:
    """Return labrys, the packages with one of these words as a module, and all they require."""
    by_module = metadata.packages_distributions()
    return _with_requirements(
        [_LABRYS, *(name for word in words for name in by_module.get(word, ()))]
    )


def _with_requirements(names: Iterable[str]) -> list[metadata.Distribution]:
    found: dict[str, metadata.Distribution] = {}
    waiting = [*names]
    while waiting:
        try:
            package = metadata.distribution(waiting.pop())
        except metadata.PackageNotFoundError:  # It is for another system or Python.
            continue
        if package.name not in found:
            found[package.name] = package
            # An extra counts if it is installed: nothing says who asked for it.
            lines = package.requires or ()
            lines = [line for line in lines if package.name != _LABRYS or not _UNUSED.search(line)]
            waiting += [re.split(r"[^\w.-]", line)[0] for line in lines if not _is_for_tools(line)]
    return sorted(found.values(), key=lambda package: package.name)


def _is_for_tools(requirement: str) -> bool:
    return bool(re.search(r"extra == .(dev|doc|test|lint|typ|mypy|all|check|bench)", requirement))


def contents() -> Mapping[str, Path]:
    """Return the files of labrys by their paths in a wheel, also if it runs from a checkout."""
    folders = {f"{_LABRYS}/{name}": _folder_of(f"{_LABRYS}.{name}") for name in _PARTS}
    folders |= {
        f"{_LABRYS}/{name}": folders[f"{_LABRYS}/control"].parent / name for name in _BESIDE
    }
    files = {f"{_LABRYS}/{file.name}": file for file in _folder_of(_LABRYS).iterdir()}
    for name, folder in folders.items():
        files |= {f"{name}/{file.relative_to(folder)}": file for file in folder.rglob("*")}
    return {
        name: file
        for name, file in sorted(files.items())
        if file.is_file() and file.suffix not in (".pyc", ".so", ".png")
    }


def _folder_of(package: str) -> Path:
    return Path(import_module(package).__path__[0])


def make_wheels(
    packages: Sequence[metadata.Distribution],
    python: wheels.Python,
    into: Path,
    say: Callable[[str], None],
) -> None:
    """Put a wheel of each package into a folder. Raises MachineError if labrys would lack one."""
    into.mkdir()
    own = {package.name for package in _with_requirements([_LABRYS])}
    compiled = []
    for package in packages:
        if package.name == _LABRYS:
            _pack(package, contents(), into)
        elif package.name == "pip":  # The installed one may be too old for the container's Python.
            wheels.download(python, into, _WHOSE, ["pip"])
        elif "-none-any" not in (package.read_text("WHEEL") or ""):
            compiled.append(package)
        elif '"editable": true' not in (package.read_text("direct_url.json") or ""):
            _pack(package, dict(_installed(package)), into)

    def download(some: Iterable[metadata.Distribution]) -> None:
        pins = [f"{package.name}=={package.version}" for package in some]
        wheels.download(python, into, _WHOSE, ["--no-deps", *pins])

    download(package for package in compiled if package.name in own)
    for package in (package for package in compiled if package.name not in own):
        try:
            download([package])
        except MachineError:
            say(
                f"image: {package.name} {package.version} has no wheel for Python {python.version} "
                "on Linux, so the container lacks it; install a version or a variant that has one"
            )


def _installed(package: metadata.Distribution) -> Iterator[tuple[str, Path]]:
    for name in package.files or ():
        is_code = name.parts[0] != ".." and not name.parts[0].endswith(".dist-info")
        if is_code and name.suffix != ".pyc" and (file := Path(name.locate())).is_file():
            yield str(name), file


def _pack(package: metadata.Distribution, files: Mapping[str, Path], into: Path) -> None:
    name = f"{re.sub(r'[-_.]+', '_', package.name)}-{package.version}"
    facts = {
        "METADATA": package.read_text("METADATA") or package.read_text("PKG-INFO"),
        "entry_points.txt": package.read_text("entry_points.txt"),
        "WHEEL": _WHEEL,
        "RECORD": "".join(f"{path},,\n" for path in files),
    }
    with zipfile.ZipFile(into / f"{name}-py3-none-any.whl", "w", strict_timestamps=False) as wheel:
        for path, file in files.items():
            wheel.write(file, path)
        for path, text in facts.items():
            wheel.writestr(f"{name}.dist-info/{path}", text or "")
