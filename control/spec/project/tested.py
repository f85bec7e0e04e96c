"""`tested.json`: what a run tested, and where its project was."""

import os
from pathlib import Path
from typing import Final

import msgspec

from labrys.control.base.stored_file import read_stored

TESTED: Final = "tested.json"
_SHOWN_MAX: Final = 3


class Tested(msgspec.Struct, frozen=True, kw_only=True):
    """The code of a run. Paths within its project are relative to that."""

    run: str
    """Where the run was made."""
    project: str
    """The top of the git checkout; without one, the folder in which labrys was started."""
    started_in: str
    commit: str | None = None
    dirty: bool | None = None
    """Whether files differed from the commit; None: git did not say."""
    dirty_files: tuple[str, ...] = ()
    """The first of them."""
    dirty_checksum: str | None = None
    """Of all of them."""
    files: dict[str, str] = {}
    """The checksums of the files of the test, and of what they import, read and start."""
    programs: dict[str, str] = {}
    """The same for executables."""
    images: dict[str, str] = {}
    """The digest of each image, by its name or that of its service."""
    seal: str = ""
    """By which the user who made the run recognizes it."""

    @property
    def state(self) -> str:
        """Whether the checkout was dirty, in words."""
        if not self.dirty:
            return "clean" if self.dirty is False else "perhaps dirty"
        return f"dirty: {some(list(self.dirty_files))}"

    def in_words(self) -> list[str]:
        """Return commit, programs and images, as far as there are any."""
        commit = [f"commit {self.commit[:10]} ({self.state})"] if self.commit else []
        programs = [f"{Path(path).name} {found}" for path, found in self.programs.items()]
        images = [f"image {name} {digest}" for name, digest in self.images.items()]
        return [*commit, *filter(None, [some(programs)]), *images]


def read_tested(run_dir: Path) -> Tested | None:
    """Return the record of a run; None if it is of an earlier release, or the file is damaged."""
    try:
        return msgspec.json.decode(read_stored(run_dir / TESTED), type=Tested)
    except (OSError, msgspec.DecodeError, UnicodeDecodeError, RecursionError):
        return None


def some(names: list[str]) -> str:
    """Return the first few of these names."""
    return ", ".join(names[:_SHOWN_MAX]) + (" and more" if len(names) > _SHOWN_MAX else "")


def checkout_around(folder: Path) -> Path | None:
    """Return the top of the git checkout that has this folder, or None."""
    return next((each for each in (folder, *folder.parents) if os.path.exists(each / ".git")), None)
