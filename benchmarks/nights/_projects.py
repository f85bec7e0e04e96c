"""The bugs of `bugs.yaml`, and edited copies of their programs."""

import shutil
from collections.abc import Iterable
from pathlib import Path
from typing import Final

import msgspec
import yaml

HERE: Final = Path(__file__).parent

Edits = list[tuple[str, str, str]]
"""Each edit names a file, a text in it, and the text that replaces every occurrence."""


class Program(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The files of a program and of its test, and edits that change nothing about its bugs."""

    files: list[str]
    harmless: dict[str, Edits]


class Bug(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A bug with everything that was written about it before it was hunted."""

    name: str
    program: str
    system: str
    cause: str
    faults: list[str]
    """The kinds of faults that can be part of its cause."""
    bug: Edits
    partial_fix: Edits
    required: str = ""
    """One of these kinds, which `|` separates, must be part of its cause."""
    needs_overlap: bool = False
    """Whether its cause is a race between requests."""
    harmless: dict[str, Edits] = {}
    is_aside: bool = False
    """Whether it only measures headlines and partial fixes."""

    def is_caused_by(self, kinds: Iterable[str]) -> bool:
        """Whether these kinds of faults agree with its cause."""
        blamed = {*kinds}
        required = self.required.split("|") if self.required else self.faults
        return blamed <= {*self.faults} and not (required and blamed.isdisjoint(required))


class Catalogue(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The content of `bugs.yaml`."""

    programs: dict[str, Program]
    bugs: list[Bug]

    def harmless_edits(self, bug: Bug) -> dict[str, Edits]:
        """Return the harmless edits of a bug's program, by name."""
        return {} if bug.is_aside else self.programs[bug.program].harmless | bug.harmless

    def write(self, bug: Bug, edits: Edits, folder: Path) -> None:
        """Copy the correct program of a bug into a folder, and edit it."""
        for pattern in self.programs[bug.program].files:
            for file in HERE.parent.glob(pattern):
                shutil.copy(file, folder)
        edit(folder, edits)


def catalogue() -> Catalogue:
    """Return the programs and their bugs."""
    return msgspec.convert(yaml.safe_load((HERE / "bugs.yaml").read_text()), Catalogue)


def edit(folder: Path, edits: Edits) -> None:
    """Edit the files in a folder."""
    for name, old, new in edits:
        text = (folder / name).read_text()
        assert old in text, f"{name} does not contain {old!r}"
        (folder / name).write_text(text.replace(old, new))
