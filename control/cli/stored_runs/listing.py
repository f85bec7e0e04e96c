"""`labrys runs`: lists stored runs."""

from pathlib import Path
from typing import Any

import click
import msgspec

from labrys.checkers.verdict import Verdict
from labrys.control.errors import UsageError
from labrys.control.store.results import Results
from labrys.control.store.run_directory import RunDirectory, all_runs


def list_runs(runs_dir: Path, *, limit: int, as_json: bool) -> None:
    """Print the newest `limit` runs, one line each, the newest last."""
    found = all_runs(runs_dir)
    first = max(0, len(found) - limit)
    for number, run in enumerate(found[first:], start=first):
        facts = _facts(number - len(found), run)
        if as_json:
            click.echo(msgspec.json.encode(facts))
        else:
            click.echo(
                f"{facts['number']:>4}  {facts['verdict'] or 'unfinished':<10} "
                f"{facts['path']}  {facts['summary']}".rstrip()
            )
    if not found:
        click.echo(f"no runs in {runs_dir} yet; 'labrys test' creates one", err=True)


def _facts(number: int, run: RunDirectory) -> dict[str, Any]:
    verdict: str | None
    try:
        results = run.stored_results()
        verdict = None if results.verdict is None else results.verdict.value
    except UsageError as error:
        results, verdict = Results(Verdict.ERROR, errors=(str(error),)), "damaged"
    reasons = [one.summary for one in results.checkers.values() if one.verdict is results.verdict]
    if results.verdict is Verdict.ERROR:
        reasons = [*results.errors, *reasons]
    return {
        "number": number,
        "path": str(run.path),
        "verdict": verdict,
        "summary": reasons[0] if reasons and results.verdict is not Verdict.VALID else "",
        "seed": results.seed,
        "started_at": results.started_at,
    }
