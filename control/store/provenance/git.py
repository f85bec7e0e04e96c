"""What git says about a checkout. It is asked again only when its answer may have changed."""

import hashlib
import os
import re
import time
from collections.abc import Sequence
from contextlib import suppress
from functools import lru_cache
from pathlib import Path
from typing import Final, NamedTuple

from labrys.control.spec.project.git import FAILED, call
from labrys.control.systems.install.checksums import DIGITS, file_hash

_FRESH_S: Final = 60
"""For so long an edit may go unnoticed, unless it is in a file that the test names."""
_COMMIT: Final = re.compile(r"[0-9a-f]{40,64}")


class Checkout(NamedTuple):
    """The state of a checkout, as far as it is known."""

    commit: str | None = None
    changed: tuple[str, ...] | None = None
    """The files that differ from the commit."""
    checksum: str | None = None
    """Of these, if there are any."""


def checkout_at(top: Path, named: Sequence[Path]) -> Checkout:
    """Return the state of the checkout with this top folder.

    Files that git does not track count only if they are `named`: run directories are such files.
    """
    git = _git_folder(top)
    whole = (Path(os.path.normpath(file)) for file in named)
    inside = tuple(file for file in whole if file.is_relative_to(top))
    stamps = tuple(map(_changed_at, (git / "HEAD", git / "index", *inside)))
    return _asked(top, inside, (*stamps, int(time.monotonic() / _FRESH_S)))


@lru_cache(maxsize=8)
def _asked(top: Path, named: tuple[Path, ...], stamps: tuple[int, ...]) -> Checkout:
    try:
        commit = call(top, "rev-parse", "--verify", "HEAD").strip()
        status = call(top, "status", "--porcelain", "-z", "--untracked-files=no", "--no-renames")
        others = ("ls-files", "-z", "--others", "--exclude-standard", "--")
        untracked = call(top, *others, *map(str, named)) if named else ""
    except FAILED:
        return Checkout(_head(_git_folder(top)))
    changed = sorted({*(entry[3:] for entry in status.split("\0")), *untracked.split("\0")} - {""})
    content = repr([(name, _checksum(top / name)) for name in changed]).encode()
    checksum = hashlib.sha256(content).hexdigest()[:DIGITS] if changed else None
    return Checkout(commit, tuple(changed), checksum)


def _git_folder(top: Path) -> Path:
    """Return the folder with HEAD; in a worktree or a submodule `.git` is a file that names it."""
    with suppress(OSError, ValueError):
        return top / (top / ".git").read_text().removeprefix("gitdir:").strip()
    return top / ".git"


def _head(git: Path) -> str | None:
    """Return the commit without asking git, if it is in a file of its own as after a clone."""
    with suppress(OSError, ValueError):
        head = (git / "HEAD").read_text().strip()
        if head.startswith("ref: "):
            head = (git / head.removeprefix("ref: ")).read_text().strip()
        return head if _COMMIT.fullmatch(head) else None
    return None


def _changed_at(file: Path) -> int:
    with suppress(OSError):
        return file.stat().st_ctime_ns
    return 0


def _checksum(file: Path) -> str | None:
    with suppress(OSError):  # it was deleted
        return file_hash(file) if file.is_file() else None
    return None
