"""`roles.jsonl`: who led and who voted when, according to the methods of the system.

It is written by the run, so that a page can be drawn without the user's code.
"""

from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Final

import msgspec

from labrys.control.base.secrets.masking import masked
from labrys.control.base.stored_file import read_stored

ROLES: Final = "roles.jsonl"
LEADER: Final = "leader"


class RoleChange(msgspec.Struct, frozen=True, omit_defaults=True):
    """One line of the file: what a node is from this moment on."""

    time: int
    """Nanoseconds on the clock of the history."""
    node: str
    role: str | None = None
    """None: it has none, as far as is known."""
    term: int | None = None
    commit: int | None = None
    is_asked: bool = False
    """Whether it was found by asking, and so happened somewhat earlier."""
    error: str | None = None
    """What `leaders` raised; such a line is of no node."""
    group: str | None = None
    """The Raft group in which the node has this role, if it has several."""
    voters: tuple[str, ...] | None = None
    """A new result of `members`; such a line is of no node either."""


def append_roles(run_dir: Path, changes: Iterable[RoleChange]) -> None:
    """Add lines to the file. A full disk is reported for the history, and not here."""
    with suppress(OSError), (run_dir / ROLES).open("ab") as file:
        file.write(msgspec.json.Encoder().encode_lines(map(_masked, changes)))


def _masked(change: RoleChange) -> RoleChange:
    role, error, group = (it and masked(it) for it in (change.role, change.error, change.group))
    voters = change.voters and tuple(map(masked, change.voters))
    return msgspec.structs.replace(change, role=role, error=error, group=group, voters=voters)


def voters_in(changes: Iterable[RoleChange]) -> list[tuple[int, tuple[str, ...]]]:
    """Return `Evidence.voters`."""
    return [(change.time, change.voters) for change in changes if change.voters]


def forget_roles(run_dir: Path) -> None:
    """Remove the file, if that can be done."""
    with suppress(OSError):
        (run_dir / ROLES).unlink()


def read_roles(run_dir: Path) -> list[RoleChange]:
    """Return the lines that can be read, in order of time; none without the file."""
    try:
        lines = read_stored(run_dir / ROLES).splitlines()
    except OSError:
        return []
    changes = []
    for line in lines:
        with suppress(msgspec.DecodeError, UnicodeDecodeError, RecursionError):
            changes.append(msgspec.json.decode(line, type=RoleChange))
    return sorted(changes, key=lambda change: change.time)
