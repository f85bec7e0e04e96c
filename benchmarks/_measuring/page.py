"""Puts the table of a benchmark into docs/benchmarks.md, with its command and its commit."""

import argparse
import re
import sys
from collections.abc import Iterable, Sequence
from pathlib import Path
from statistics import median
from typing import Final

from labrys.control.store.provenance.git import checkout_at

PAGE: Final = Path(__file__).parents[2] / "docs" / "benchmarks.md"
_SOURCE: Final = ("api/", "checkers/", "control/", "node/", "workloads/")
_TABLE: Final = r"(?:^\|.*\n)+"


def add_write_option(parser: argparse.ArgumentParser) -> None:
    """Add the option that stores the result."""
    parser.add_argument("--write", action="store_true", help=f"replace the table in {PAGE.name}")


def refuse_beside_write(
    parser: argparse.ArgumentParser, options: argparse.Namespace, *others: str
) -> None:
    """Refuse the options with which a result would not be what the page says about its table."""
    given = [f"--{name}" for name in others if getattr(options, name)]
    if options.write and given:
        parser.error(f"--write stores the whole table for this labrys; leave out {given[0]}")


def commit() -> str:
    """Return the commit that is measured, with a mark if labrys itself has uncommitted changes."""
    checkout = checkout_at(Path(__file__).resolve().parent, ())
    is_changed = any(name.startswith(_SOURCE) for name in checkout.changed or ())
    return (checkout.commit or "unknown")[:8] + ("+changes" if is_changed else "")


def row(*cells: object) -> str:
    """Return one line of a table."""
    return f"| {' | '.join(map(str, cells))} |"


def names(bugs: Iterable[str]) -> str:
    """Return a cell that lists these bugs."""
    return ", ".join(f"`{bug}`" for bug in bugs)


def middle(values: Sequence[float]) -> str:
    """Return a cell with the rounded median, which is empty if there are no values."""
    return f"{median(values):.0f}" if values else ""


def heading(*columns: str) -> str:
    """Return the first two lines of a table."""
    return f"{row(*columns)}\n{row(*['---'] * len(columns))}"


def write(section: str, table: Sequence[str], module: str, arguments: Sequence[str]) -> None:
    """Replace the first table of a section, and that section's row in the table of methods."""
    command = " ".join(["python -m", module, *(each for each in arguments if each != "--write")])
    changes = {
        rf"(^#+ {re.escape(section)}\n(?:[^#|\n].*\n|\n)*){_TABLE}": "\n".join(table),
        rf"()^\| {re.escape(section)} \| `python -m .*\n": row(
            section, f"`{command}`", f"`{commit()}`"
        ),
    }
    text = PAGE.read_text()
    for pattern, lines in changes.items():
        if not (found := re.search(pattern, text, re.MULTILINE)):
            sys.exit(f"{PAGE} needs a table under the heading {section!r}, and a row in Method")
        text = f"{text[: found.end(1)]}{lines}\n{text[found.end() :]}"
    PAGE.write_text(text)
