"""`labrys history`: prints the table of a run or a file."""

from itertools import islice
from typing import Final, NamedTuple

import click

from labrys.control.report.table.filter import Condition, parse_filter
from labrys.control.report.table.query import Scope, Source, selected
from labrys.control.report.terminal.table_text import table_lines

AROUND_S: Final = 0.5
_ALIGNED_ROWS: Final = 10_000
"""This many rows are printed at a time, with the same column widths."""


class Wanted(NamedTuple):
    """The flags of the command."""

    query: str | None = None
    key: str | None = None
    process: str | None = None
    f: str | None = None
    op_type: str | None = None
    node: str | None = None
    from_s: float | None = None
    to_s: float | None = None
    around: int | float | None = None
    """The index of an event, or a moment in seconds."""

    def near(self, moment_s: float) -> "Wanted":
        """Return the same within the period around a moment."""
        from_s, to_s = moment_s - AROUND_S, moment_s + AROUND_S
        return self._replace(
            from_s=from_s if self.from_s is None else max(from_s, self.from_s),
            to_s=to_s if self.to_s is None else min(to_s, self.to_s),
        )


def filter_of(query: str | None) -> Condition:
    """Return the condition of `--filter`, and warn of unknown fields. Raises UsageError."""
    condition = parse_filter(query or "")
    for note in condition.notes():
        click.echo(f"note: {note}", err=True)
    return condition


def print_table(source: Source, wanted: Wanted, around_s: float | None) -> None:
    """Print the rows that pass all filters. `around_s` is the time of `--around`, if known."""
    wanted = wanted if around_s is None else wanted.near(around_s)
    condition = _with_flags(filter_of(wanted.query), wanted)
    has_logs = wanted.around is not None or "kind" in condition.fields
    if not has_logs:
        hidden = "'log', 'status'" if wanted.process else "'log', 'status', 'nemesis'"
        condition = condition.and_(f"kind NOT IN ({hidden})")
    scope = Scope(has_logs, wanted.key, wanted.from_s, wanted.to_s)
    rows = selected(source, condition, scope, keeps=bool(wanted.query))
    marked, has_printed = wanted.around if isinstance(wanted.around, int) else None, False
    while batch := [*islice(rows, _ALIGNED_ROWS)]:
        lines = table_lines(batch, marked, is_detailed="op" in condition.fields)
        click.echo("\n".join(islice(lines, has_printed, None)))
        has_printed = True
    if not has_printed:
        click.echo(
            f"nothing in {source.name} matches"
            if wanted != Wanted()
            else f"{source.name} contains no operations",
            err=True,
        )


def _with_flags(condition: Condition, wanted: Wanted) -> Condition:
    outcome = ("kind", "op") if wanted.op_type == "invoke" else ("outcome", wanted.op_type)
    fields = {"key": wanted.key, "process": wanted.process, "f": wanted.f, "node": wanted.node}
    for field, word in (*fields.items(), outcome):
        if word is not None:
            condition = condition.having(field, [word])
    if wanted.from_s is not None:  # A fault that was never undone lasts.
        sql = "ifnull(end_s, start_s) >= ? OR (kind = 'fault' AND op IS NULL AND end_s IS NULL)"
        condition = condition.and_(sql, wanted.from_s)
    return condition if wanted.to_s is None else condition.and_("start_s <= ?", wanted.to_s)
