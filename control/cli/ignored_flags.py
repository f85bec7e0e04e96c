"""Notes about flags that have no effect on a test."""

from collections.abc import Mapping
from typing import Any

import click


def note_ignored_flags(given: Mapping[str, Any], fields: Mapping[str, Any]) -> None:
    """Say which of the `given` flags have no effect on the test with these fields."""
    reasons: dict[str, str] = {}
    if not fields.get("faults") and fields.get("moves") is None:
        why = "the plan has its own times" if fields.get("fault_plan") else "there are no faults"
        reasons = dict.fromkeys(("fault_interval", "fault_quiet", "faults_at_once"), why)
        if fields.get("fault_rounds") is None:
            reasons["fault_timing"] = why
    if fields.get("operations") is not None:
        timed = ("rate",) if fields.get("faults") else ("rate", "fault_rounds", "pivots")
        reasons |= dict.fromkeys(timed, "the listed operations have their own times")
    for name, why in reasons.items():
        if given.get(name) is not None:
            click.echo(f"note: --{name.replace('_', '-')} has no effect, because {why}", err=True)
