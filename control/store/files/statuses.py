"""`status.jsonl`: what the nodes of a system with `poll_raft_status` have answered."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

import msgspec

from labrys.checkers.status import Status
from labrys.control.base.secrets.masking import masked
from labrys.control.store.files.samples import append_sample, read_samples

STATUSES: Final = "status.jsonl"


def append_status(run_dir: Path, status: Status) -> None:
    """Add a line to the file, unless the disk is full."""
    texts = {name: getattr(status, name) for name in ("role", "state_hash", "error")}
    safe: dict[str, Any] = {name: masked(text) for name, text in texts.items() if text}
    if status.members:
        safe["members"] = {masked(name): votes for name, votes in status.members.items()}
    append_sample(run_dir / STATUSES, msgspec.structs.replace(status, **safe))


def read_statuses(run_dir: Path) -> Iterator[Status]:
    """Yield the lines that can be read, in order of time; none without the file."""
    return read_samples(run_dir / STATUSES, Status)
