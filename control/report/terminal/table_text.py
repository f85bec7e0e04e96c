"""The table of a run as aligned lines."""

from collections.abc import Iterator, Sequence
from typing import Final

from labrys.checkers.wording import date_text
from labrys.control.report.labels import cut, one_line
from labrys.control.report.table.row import Row

_HEADER: Final = ("op", "start", "end", "duration", "process", "node", "f", "key", "outcome", "")
_NUMBERS: Final = 5
"""The first columns are aligned on the right."""
_WIDTH_MAX: Final = 40
"""A longer cell shifts the rest of its own row instead of widening the column."""
_READS: Final = ("read", "get", "dequeue", "pop")
_OF_NEMESIS: Final = ("fault", "phase", "nemesis")


def table_lines(
    rows: Sequence[Row], marked: int | None = None, *, is_detailed: bool = False
) -> Iterator[str]:
    """Yield a header and a line for each row; `>` marks the row with the event `marked`.

    Its request and response follow it; with `is_detailed`, those of every row do.
    """
    has_nanoseconds = any(0 < (row.start_s or 0) < 1e-4 and row.kind == "op" for row in rows)
    table = [_HEADER, *(_cells(row, 9 if has_nanoseconds else 6) for row in rows)]
    widths = [
        max(n for n in map(len, column) if n <= _WIDTH_MAX) for column in zip(*table, strict=True)
    ]
    form = " ".join(
        f"{{:{'>' if place < _NUMBERS else '<'}{width or ''}}}"
        for place, width in enumerate(widths)
    )
    yield f"  {form.format(*_HEADER)}".rstrip()
    for row, cells in zip(rows, table[1:], strict=True):
        mark = ">" if marked is not None and marked in (row.op, row.end_op) else " "
        yield one_line(f"{mark} {form.format(*cells)}".rstrip())
        for name, text in (("request", row.request), ("response", row.response)):
            if text is not None and (is_detailed or mark == ">"):
                yield one_line(f"    {name:<8} {' | '.join(text.splitlines()) or '(none)'}")


def _cells(row: Row, digits: int) -> tuple[str, ...]:
    process = "nemesis" if row.kind in _OF_NEMESIS else row.process
    details = [row.text, row.error]
    if row.kind == "op":
        process = row.text or process
        result = row.result or (
            "null" if row.outcome == "ok" and row.f in _READS and row.value is None else None
        )
        details = [each and cut(each) for each in (row.value, result and f"→ {result}", row.error)]
    cells = (
        row.op,
        _time(row.start_s, digits),
        _time(row.end_s, digits),
        _time(row.duration_s, digits),
        process,
        row.node,
        row.f or row.kind,
        row.key,
        row.outcome,
        " ".join(filter(None, details)),
    )
    return tuple("-" if cell is None else str(cell) for cell in cells)


def _time(time_s: float | None, digits: int) -> str | None:
    if time_s is None:
        return None
    return date_text(round(time_s * 1e6) * 1000) or f"{time_s:.{digits}f}"
