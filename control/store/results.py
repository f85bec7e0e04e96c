"""What `results.json` says, read as leniently as everything that is only looked at."""

from typing import Any

import msgspec

from labrys.checkers.verdict import CheckResult, Verdict


class Results(msgspec.Struct, frozen=True):
    """`results.json`, every part optional."""

    verdict: Verdict | None = None
    interrupted: bool = False
    """Whether somebody stopped the run before its end."""
    seed: int | None = None
    name: str | None = None
    started_at: str | None = None
    """Wall time at time 0 of the history, ISO 8601: node logs are aligned by it."""
    duration_s: float | None = None
    environment: str | None = None
    nodes: tuple[str, ...] = ()
    workload: str | None = None
    faults: tuple[str, ...] = ()
    bug: str | None = None
    revision: str | None = None
    """Which labrys made the run: a checksum of its sources."""
    rerun: str | None = None
    recheck: str | None = None
    timings: dict[str, Any] = {}
    errors: tuple[Any, ...] = ()
    checkers: dict[str, CheckResult] = {}
