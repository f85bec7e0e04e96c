"""The same paths on every machine for the project, Python's environment and downloaded packages.

The length of a path moves the stack of a program, and its depth changes how many system calls
Python makes. So a run would differ after any of these folders has moved. `kernel/installation.c`
hides what the links cannot.
"""

import functools
import os
import re
import sys
import sysconfig
from importlib.util import find_spec
from pathlib import Path
from typing import Final

from labrys.control.base.temporary import MEMORY
from labrys.control.systems.install.packages import cache

_LINKS: Final = "host"
"""The folder of the links, within the run's folder."""
_OF_EACH_NODE: Final = frozenset(map(Path, ("/", "/dev", "/dev/shm", "/tmp", "/var", "/var/tmp")))
"""Folders of which a program sees only a part."""
_PYTHON: Final = "bin/python3"
_SETTINGS: Final = "pyvenv.cfg"
_NEEDED: Final = (b"home", b"include-system-site-packages")
"""The lines in it that Python heeds."""
_OF_LABRYS: Final = re.compile(r"labrys|__editable__.labrys[-_]\d.*")
"""What makes labrys importable, in an ordinary or an editable installation."""
_CONTROL: Final = str(Path(__file__).parents[2])
"""It has the program of the clients."""
_PARTS: Final = ("checkers", "control", "node", "workloads")
"""Its packages, which lie beside the top one in a checkout."""


class Links:
    """Links to folders of this machine, for the programs of one run."""

    def __init__(self, project: Path | None) -> None:
        self._folders = {"packages": cache()}
        if project is not None and project not in _OF_EACH_NODE:
            self._folders["project"] = project
        self._has_venv = Path(sys.prefix, _SETTINGS).is_file()

    def make(self, root: Path) -> None:
        """Create them in the folder of the run, unless they are there."""
        if not (root / _LINKS).exists():
            (root / _LINKS).mkdir()
            for name, folder in self._folders.items():
                (root / _LINKS / name).symlink_to(folder)
            if self._has_venv:
                _link_venv(root / _LINKS / "venv")

    def in_word(self, word: str) -> str:
        """Return an argument or the value of a variable, with its paths by way of the links."""
        if self._has_venv:
            word = _replaced(word, sys.executable, f"venv/{_PYTHON}")
            word = _replaced(word, _CONTROL, f"venv/{_site_packages()}/labrys/control")
            word = _replaced(word, sys.prefix, "venv")
        for name, folder in self._folders.items():
            if "/.." not in word or Path(os.path.normpath(word)).is_relative_to(folder):
                word = _replaced(word, str(folder), name)
        return word


def _replaced(word: str, path: str, link: str) -> str:
    if path not in word:
        return word
    whole = rf"(?<![\w/.~-]){re.escape(path)}(?=$|[/:])"
    return re.sub(whole, f"{MEMORY}/{_LINKS}/{link}", word)


def _link_venv(place: Path) -> None:
    """Make the virtual environment of labrys again, without what says where and how it was made."""
    venv = Path(sys.prefix)
    (place / "bin").mkdir(parents=True)
    lines = (venv / _SETTINGS).read_bytes().splitlines(keepends=True)
    (place / _SETTINGS).write_bytes(b"".join(line for line in lines if line.startswith(_NEEDED)))
    (place / _PYTHON).symlink_to(os.path.realpath(sys.executable))
    site = _site_packages()
    _link_labrys(place / site / "labrys")
    if (venv / "lib64").is_symlink():
        (place / "lib64").symlink_to("lib")
    for folder in (Path("bin"), site, *site.parents):
        for name in sorted(os.listdir(venv / folder)):
            is_left_out = name == "__pycache__" or (folder == site and _OF_LABRYS.fullmatch(name))
            if not is_left_out and not os.path.lexists(link := place / folder / name):
                link.symlink_to(venv / folder / name)


@functools.cache
def _site_packages() -> Path:
    """Return that folder, relative to the virtual environment."""
    return Path(sysconfig.get_path("purelib")).relative_to(sys.prefix)


def _link_labrys(place: Path) -> None:
    """Lay labrys out as a wheel does: the finder of an editable installation imports more."""
    place.mkdir(parents=True)
    top = _folder_of("labrys")
    paths = {path.name: path for path in (*sorted(top.glob("*.py")), top / "__pycache__")}
    for name, path in (paths | {part: _folder_of(f"labrys.{part}") for part in _PARTS}).items():
        (place / name).symlink_to(path)


def _folder_of(package: str) -> Path:
    spec = find_spec(package)
    assert spec is not None, f"{package} is not installed"
    assert spec.origin is not None, f"{package} has no files"
    return Path(spec.origin).parent
