"""What `labrys.control.run.in_columns` had."""

from pathlib import Path
from typing import NamedTuple

from labrys.checkers.checker import Evidence, Limits
from labrys.checkers.formats.event_lines import EventFile
from labrys.checkers.linearizability.checker import Linearizable
from labrys.checkers.live.columns import Columns
from labrys.checkers.models.model import Model
from labrys.checkers.verdict import CheckResult
from labrys.control.forking import spread
from labrys.control.judging._large.in_columns import _InColumns, _read_columns


class InColumns(NamedTuple):
    """What was found, and whether half a line at the end of the file was left out."""

    result: CheckResult
    torn: bool


def judge_in_columns(path: Path, main: Linearizable, budget: Limits) -> InColumns:
    """Judge the registers of a file of JSON lines.

    Raises Unfit if this history has to be read as a whole, and OSError.
    """
    events = EventFile(path)
    result = _InColumns(main).judge(events, Evidence(limits=budget, spread=spread))
    return InColumns(result, events.readings["torn"])


def read_columns(path: Path, model: Model) -> tuple[Columns, bool]:
    """Read a file of JSON lines, and say whether half a line at its end was left out.

    Raises Unfit and OSError.
    """
    events = EventFile(path)
    return _read_columns(events, model), events.readings["torn"]
