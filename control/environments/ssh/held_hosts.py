"""The file in a run directory that lists the hosts that the run may hold.

It is written before the first host is locked, so that `labrys heal` knows where to clean up.
"""

from pathlib import Path
from typing import Final

import msgspec

from labrys.control.errors import UsageError

HELD: Final = "hosts.json"
"""In a run directory; removed when the run holds no host any more."""


class Held(msgspec.Struct, frozen=True):
    """Hosts that are held for a run, or were about to be."""

    token: str
    """Identifies this use of the hosts; each repetition of a run has another one."""
    hosts: dict[str, str]
    """By node."""


def write_held(run_dir: Path, held: Held) -> None:
    """Record that a run may hold hosts from now on."""
    (run_dir / HELD).write_bytes(msgspec.json.encode(held))


def read_held(run_dir: Path) -> Held | None:
    """Return the hosts that may still be held for a run; None if there are none."""
    file = run_dir / HELD
    try:
        return msgspec.json.decode(file.read_bytes(), type=Held)
    except FileNotFoundError:
        return None
    except (OSError, msgspec.DecodeError) as error:
        raise UsageError(f"{file}: cannot read it: {error}") from error


def forget_held(run_dir: Path) -> None:
    """Record that a run holds no host any more."""
    (run_dir / HELD).unlink(missing_ok=True)
