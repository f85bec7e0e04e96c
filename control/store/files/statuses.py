"""`status.jsonl`: what the nodes of a system with `poll_raft_status` have answered."""

from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any, Final

import msgspec

from labrys.checkers.status import Status
from labrys.control.base.secrets.masking import masked
from labrys.control.store.files.samples import append_sample, read_samples

STATUSES: Final = "status.jsonl"


def append_statuses(run_dir: Path, statuses: Iterable[Status]) -> None:
    """Add lines to the file, unless the disk is full."""
    if safe := [*map(_masked, statuses)]:
        append_sample(run_dir / STATUSES, *safe)


def _masked(status: Status) -> Status:
    texts = {name: getattr(status, name) for name in ("role", "state_hash", "error", "group")}
    safe: dict[str, Any] = {name: masked(text) for name, text in texts.items() if text}
    if status.members:
        safe["members"] = {masked(name): votes for name, votes in status.members.items()}
    return msgspec.structs.replace(status, **safe)


def read_statuses(run_dir: Path) -> Iterator[Status]:
    """Yield the lines that can be read, in order of time; none without the file."""
    return read_samples(run_dir / STATUSES, Status)
