"""The bugs that the two catalogues list, and their files."""

import shutil
from pathlib import Path
from typing import Any, Final, Literal

import msgspec
import yaml

from labrys.control.systems.install.packages import cache

HERE: Final = Path(__file__).parent
DEBIAN: Final = "debian"
"""Stands for the version that Debian has, which a system runs without the option `version`."""
TUNING_COUNT: Final = 30
"""The bugs up to this number are for tuning, and the later ones are set aside."""


class Bug(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """One entry of a catalogue."""

    number: int
    """Its place in the order in which the bugs were collected."""
    name: str
    program: str
    language: Literal["Python", "Go", "C", "C++", "Rust"]
    category: Literal["storage", "replication", "job queue", "connection pool", "lock", "server"]
    broken: str
    fixed: str
    reference: str
    summary: str
    system: str
    """The name of its system file in `programs/`."""
    not_provoked: str = ""
    """Why its directed spec does not show the bug. It is empty if the spec proves the bug."""
    checker: str = ""
    """The only checker whose failures count, if the broken version has other bugs too."""

    @property
    def is_aside(self) -> bool:
        """Whether it is set aside, and so must not guide a change to labrys."""
        return self.number > TUNING_COUNT

    def directed_spec(self) -> dict[str, Any]:
        """Return the spec that aims at it. The file names of a set-aside bug reveal nothing."""
        path = f"aside/specs/{self.number:02}" if self.is_aside else f"specs/{self.name}"
        return yaml.safe_load((HERE / f"{path}.yaml").read_text())

    def system_file(self) -> Path:
        """Return its system file. `copy_aside_programs` creates the file of a set-aside bug."""
        return (_copies() if self.is_aside else HERE / "programs") / self.system


def catalogue(*, aside: bool) -> list[Bug]:
    """Return the bugs that are set aside, or the bugs for tuning."""
    path = HERE / ("aside/catalogue.yaml" if aside else "catalogue.yaml")
    return msgspec.convert(yaml.safe_load(path.read_text()), list[Bug])


def copy_aside_programs() -> None:
    """Copy both `programs/` folders into one: a simulated client imports only from its own."""
    for folder in (HERE / "programs", *HERE.glob("aside/programs")):
        ignored = shutil.ignore_patterns("__pycache__")
        shutil.copytree(folder, _copies(), ignore=ignored, dirs_exist_ok=True)


def _copies() -> Path:
    return cache().absolute().with_name("published")
