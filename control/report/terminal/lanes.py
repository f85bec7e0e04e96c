"""Operations as lanes of text: a lane for each process, with its node, and for each kind of fault.

Time is warped: one column per event, stretched where a label needs room. `[w 3]` was ok, `(w 3)`
failed, `[w 3~~` has an unknown outcome and may still take effect. `== n2 ==` is a fault in force.
"""

from collections.abc import Collection, Mapping, Sequence
from itertools import accumulate
from typing import Final, TypeAlias

import msgspec

from labrys.control.base.node_names import role_of
from labrys.control.report.labels import one_line
from labrys.control.report.schema import FAIL, INFO, OPEN, FaultData, ReportData

LANE_OPS_MAX: Final = 24
"""Operations drawn as lanes: those that the anomaly is about, and those nearest to its end."""
LANE_FAULTS_MAX: Final = 6
"""Faults drawn above them: first those during an operation, then those in between."""
_LABEL_CHARS_MAX: Final = 30

_Moment: TypeAlias = tuple[int, int]
"""When something began or ended, in microseconds; of the same time, the lower number was first."""


def lanes(
    data: ReportData,
    rows: Sequence[int],
    marks: Mapping[int, str],
    end_us: int,
    width: int,
    *,
    brief: bool = False,
    proof: Collection[int] = (),
    labels: Mapping[int, str] | None = None,
) -> list[str]:
    """Return the operations `rows` as lanes up to `end_us`; `marks` stand in front of labels.

    With `brief` a mark stands alone. If space is short, the rows in `proof` are dropped last.
    `labels` overrides the usual label of a row.
    """
    if not rows:
        return []
    starts = list(accumulate(data.ops.call_delta))
    # The operations that an anomaly is about have a mark that is no number, and may have begun long
    # before the end. Of the others, the last ones explain it.
    by_worth = sorted(rows, key=lambda row: (row in proof, not marks.get(row, "0").isdigit(), row))
    labels = {
        row: marks[row]
        if brief and row in marks
        else _label((labels or {}).get(row, data.ops.label[row]), marks.get(row))
        for row in rows
    }
    count = min(len(rows), LANE_OPS_MAX)
    while True:
        shown = sorted(by_worth[-count:])
        bars = [_operation(data, row, starts[row], labels[row]) for row in shown]
        faults = _faults(data.faults, bars)
        bare = [msgspec.structs.replace(fault, label="") for fault in faults]
        for above in (faults, bare, []):
            drawn = [*above, *bars]
            gutter = max(len(bar.lane) for bar in drawn) + 2
            columns, end = _warp(drawn)
            if end + 2 <= width - gutter:
                break
        if end + 2 <= width - gutter or count <= 2:
            break
        count -= 1
    cells: dict[str, list[str]] = {bar.lane: [" "] * (end + 1) for bar in drawn}
    for bar in drawn:
        left = columns[bar.call]
        right = end if bar.ret is None else columns[bar.ret]
        opening, fill, closing = tuple(bar.form)
        body = bar.label.ljust(right - left - 1, fill)[: right - left - 1]
        cells[bar.lane][left : right + 1] = f"{opening}{body}{closing}"[: right - left + 1]
    clock = f"{bars[0].call[0] / 1e6:.3f} s"
    until = f"{end_us / 1e6:.3f} s"
    lines = [f"{'':<{gutter}}{clock}{until:>{max(len(until) + 2, end + 1 - len(clock))}}"]
    room = max(20, width - gutter)
    for lane, cell in cells.items():
        text = "".join(cell).rstrip()
        lines.append(f"{lane:<{gutter}}{text if len(text) <= room else text[: room - 1] + '>'}")
    if len(bars) < len(rows):
        lines.append(f"{len(rows) - len(bars)} other operations in this time range are not shown")
    return lines


class _Bar(msgspec.Struct, frozen=True):
    """An operation or a fault as it stands in a lane."""

    lane: str
    call: _Moment
    ret: _Moment | None
    """None: it reaches to the end."""
    label: str
    form: str
    """How it begins, what fills it, and how it ends."""


def _operation(data: ReportData, row: int, call_us: int, label: str) -> _Bar:
    ops = data.ops
    node = "" if ops.node[row] < 0 else f"{one_line(ops.nodes[ops.node[row]])} "
    is_open = ops.outcome[row] in (INFO, OPEN)
    return _Bar(
        lane=f"{node}process {ops.process[row]}",
        call=(call_us, ops.index[row]),
        ret=None if is_open else (call_us + ops.took[row], ops.ret_index[row]),
        label=label,
        form="[~~" if is_open else "(-)" if ops.outcome[row] == FAIL else "[-]",
    )


def _label(label: str, mark: str | None) -> str:
    text = one_line(label)
    if len(text) > _LABEL_CHARS_MAX:
        text = f"{text[: _LABEL_CHARS_MAX - 1]}…"
    return text if mark is None else f"{mark}:{text}"


def _faults(faults: Sequence[FaultData], bars: Sequence[_Bar]) -> list[_Bar]:
    """Return the faults that were in force between the first of these operations and the last."""
    first = min(bar.call for bar in bars)
    last = max(bar.call if bar.ret is None else bar.ret for bar in bars)
    found = []
    for fault in faults:
        applied, undone = fault.applied, fault.undone
        if applied is None or applied > last[0] or (undone is not None and undone < first[0]):
            continue
        is_during = any(
            applied <= (last if bar.ret is None else bar.ret)[0]
            and (undone is None or undone >= bar.call[0])
            for bar in bars
        )
        shape, *_, links = fault.plan.split("  ") if "  " in fault.plan else ("", fault.plan)
        role = fault.plan.partition("  ")[0]  # a plan for all nodes of a role begins with it
        hit = role if {*map(role_of, fault.targets)} == {role} else ",".join(fault.targets)
        sides = shape if " drops " in links else links if " | " in links else hit
        call = max(first, (applied, -1))
        # A fault may end in the microsecond in which it began.
        ended = None if undone is None else max((undone, -1), (call[0], call[1] + 1))
        bar = _Bar(
            lane=one_line(fault.kind),
            call=call,
            ret=None if ended is None or ended[0] > last[0] else ended,
            label=f"= {one_line(sides)} ",
            form="===",
        )
        found.append((not is_during, bar))
    chosen = sorted(found, key=lambda one: one[0])[:LANE_FAULTS_MAX]
    return sorted((bar for _, bar in chosen), key=lambda bar: bar.call)


def _warp(bars: Sequence[_Bar]) -> tuple[dict[_Moment, int], int]:
    """Give every event a column, in order, with room for the labels; return the last one, too."""
    events = sorted({at for bar in bars for at in (bar.call, bar.ret) if at is not None})
    columns: dict[_Moment, int] = {}
    free = 0
    for event in events:
        for bar in bars:
            if bar.ret == event:
                free = max(free, columns[bar.call] + len(bar.label) + 1)
        columns[event] = free
        free += 1
    # A bar without an end reaches to the last column, which must leave room for its label.
    ends = [columns[bar.call] + len(bar.label) + 1 for bar in bars if bar.ret is None]
    return columns, max([free - 1, *ends]) + 1
