"""The sources other than PyPI from which this machine installs Python packages.

pip and uv do not record which index a package came from. If a job asked PyPI for a private name,
anyone could publish code under it. The URLs may have credentials, so none is shown or stored.
"""

import configparser
import os
import re
import sys
import tomllib
from collections.abc import Iterator
from contextlib import suppress
from importlib.metadata import Distribution
from pathlib import Path
from typing import Any, Final, NamedTuple
from urllib.parse import unquote

_LINKS: Final = "find-links"
_KEYS: Final = ("index-url", "extra-index-url", "default-index", "index", "source", _LINKS)
_PYPI: Final = re.compile(r"([\w-]+=)?https://pypi\.(python\.)?org(/simple)?/?")
_IN_REQUIREMENTS: Final = re.compile(
    r"^\s*(-i|-f|--index-url|--extra-index-url|--find-links)[ =]*(\S+)", re.MULTILINE
)


class Source(NamedTuple):
    """A place that has packages."""

    setting: str
    """The variable or file that names it."""
    folder: Path | None
    """None unless it is a folder of packages on this machine."""


def other_sources(requirements: Path) -> list[Source]:
    """Return the sources in the settings of pip, uv, Poetry and PDM, and in this file."""
    found = []
    settings = (*_of_variables(), *_of_pip(), *_of_toml(), *_of_requirements(requirements))
    for setting, key, place in settings:
        folder = os.path.expanduser(unquote(place.removeprefix("file://")))
        if key == _LINKS and "://" not in folder and not os.path.isfile(folder):
            found.append(Source(setting, Path(folder)))
        elif not _PYPI.fullmatch(place):
            found.append(Source(setting, None))
    return found


def file_of(package: Distribution, source: Source) -> Path | None:
    """Return the wheel or source archive of an installed package, if a folder has it."""
    name = "[-_.]+".join(map(re.escape, re.split(r"[-_.]+", package.name)))
    pattern = rf"{name}-{re.escape(package.version)}(-.*\.whl|\.tar\.gz|\.zip)"
    files = sorted(source.folder.glob("*")) if source.folder else []
    tags = re.findall(r"^Tag: (\S+)", package.read_text("WHEEL") or "", re.MULTILINE)
    parts = {part for tag in tags for part in tag.split("-")}
    return max(
        (file for file in files if re.fullmatch(pattern, file.name, re.IGNORECASE)),
        key=lambda file: len(parts.intersection(re.split(r"[-.]", file.name))),
        default=None,
    )


def _of_variables() -> Iterator[tuple[str, str, str]]:
    for key in _KEYS:
        for tool in ("pip", "uv"):
            name = f"{tool}_{key}".replace("-", "_").upper()
            yield from ((name, key, each) for each in re.findall(r"[^\s,]+", os.getenv(name, "")))


def _of_pip() -> Iterator[tuple[str, str, str]]:
    if (chosen := os.getenv("PIP_CONFIG_FILE")) == os.devnull:
        return
    folders = ["/etc", sys.prefix, "~/.pip", "~/Library/Application Support/pip"]
    folders += [f"{folder}/pip" for folder in _config_folders()]
    for file in filter(None, [chosen, *(f"{folder}/pip.conf" for folder in folders)]):
        parser = configparser.RawConfigParser()
        with suppress(configparser.Error, UnicodeError):  # pip cannot use it either.
            parser.read(os.path.expanduser(file))
            for section in parser.values():
                for name, places in section.items():
                    if (key := name.replace("_", "-")) in _KEYS:
                        yield from ((file, key, place) for place in places.split())


def _of_toml() -> Iterator[tuple[str, str, str]]:
    around = (Path(), *Path.cwd().parents)
    files = [str(folder / name) for folder in around for name in ("uv.toml", "pyproject.toml")]
    files += [f"{folder}/uv/uv.toml" for folder in ("/etc", *_config_folders())]
    for file in filter(None, [os.getenv("UV_CONFIG_FILE"), *files]):
        with suppress(OSError, ValueError, AttributeError):  # It is missing, or no tool can use it.
            content = tomllib.loads(Path(os.path.expanduser(file)).read_text())
            tools = content.get("tool", {})
            uv = tools.get("uv", content)
            for table in (uv, uv.get("pip", {}), tools.get("poetry", {}), tools.get("pdm", {})):
                yield from ((file, key, url) for key in _KEYS for url in _urls(table.get(key)))


def _urls(value: Any) -> Iterator[str]:
    for each in value if isinstance(value, list) else [value]:
        if isinstance(url := each.get("url") if isinstance(each, dict) else each, str):
            yield url


def _of_requirements(file: Path) -> Iterator[tuple[str, str, str]]:
    text = file.read_text(errors="replace") if file.is_file() else ""
    for flag, place in _IN_REQUIREMENTS.findall(text):
        yield str(file), _LINKS if flag == "-f" else flag.lstrip("-"), place


def _config_folders() -> list[str]:
    shared = os.getenv("XDG_CONFIG_DIRS") or "/etc/xdg"
    return [os.getenv("XDG_CONFIG_HOME") or "~/.config", *shared.split(":")]
