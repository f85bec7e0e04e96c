"""What `labrys.control.run.in_pieces` had."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

import msgspec

from labrys.checkers.catalogue import Kind, checker_for
from labrys.checkers.checker import Evidence, Limits
from labrys.checkers.formats.event_lines import EventFile
from labrys.checkers.verdict import CheckResult
from labrys.control.judging import judge
from labrys.control.judging.strategies import judge_events


class HowRead(msgspec.Struct, frozen=True):
    """What the events of a file mean."""

    model: Kind
    initial: Any
    nil_read: str | None
    failed_cas: str | None


def judge_in_pieces(
    path: Path, how: HowRead, seconds: float, more: Callable[[], bool] = lambda: False
) -> CheckResult:
    """Judge the registers of a file of JSON lines, which are not kept.

    At the end of the file, `more` says whether to look for further events. Raises Unfit if this
    history can only be judged as a whole, and OSError.
    """
    checker = checker_for(**msgspec.structs.asdict(how))
    evidence = Evidence(limits=judge.limits(seconds, Limits().memory_mib))
    return judge_events(checker, EventFile(path, more=more), evidence)
