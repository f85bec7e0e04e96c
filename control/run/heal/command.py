"""`labrys heal`: cleans up after a dead run: removes its nodes and closes its ledger."""

from collections.abc import Callable
from functools import partial
from pathlib import Path

import click
import msgspec

from labrys.checkers.fault import FaultStage
from labrys.checkers.text import counted
from labrys.control.base.temporary import remove_left_folders
from labrys.control.errors import LabrysError, UsageError
from labrys.control.nemesis.ledger import Ledger, in_force, read_ledger
from labrys.control.run.heal.docker import Healed, heal
from labrys.control.run.heal.ssh import heal_hosts
from labrys.control.store.run_directory import DEFAULT_RUNS_DIR, RunDirectory, touched_runs


def heal_and_print(runs_dir: Path, *, as_json: bool) -> int:
    """Heal, report what was done, and return 0, or 4 if something could not be undone.

    Raises UsageError for a runs directory that does not exist, unless it is the usual one.
    """
    if runs_dir != DEFAULT_RUNS_DIR and not runs_dir.is_dir():
        raise UsageError(
            f"{runs_dir}: no such runs directory; labrys needs it to find the SSH hosts to clean up"
        )
    say = partial(click.echo, err=as_json)
    healed = heal(say)
    on_hosts = heal_hosts(runs_dir, say)

    def may_stand(run: RunDirectory) -> bool:
        return healed.may_stand(run) or on_hosts.may_stand(run)

    left = remove_left_folders()
    for name in left:
        say(f"heal: removed {name}, left behind by a dead process")
    closed, failures = close_ledgers(runs_dir, may_stand, say)
    healed = msgspec.structs.replace(
        healed,
        removed=(*healed.removed, *on_hosts.removed, *left),
        failures=(*healed.failures, *on_hosts.failures, *failures),
        standing=None if healed.standing is None else healed.standing + (on_hosts.standing or ()),
    )
    if as_json:
        click.echo(msgspec.json.encode(msgspec.to_builtins(healed) | {"closed": closed}))
    else:
        _report(healed, closed)
    return LabrysError.exit_code if healed.failures else 0


def close_ledgers(
    runs_dir: Path, may_stand: Callable[[RunDirectory], bool], say: Callable[[str], None]
) -> tuple[list[str], list[str]]:
    """Write `undone` for every fault that ended with the nodes of a dead run.

    Returns the closed ledgers and the errors. Runs in progress are left alone, and so are those
    whose nodes may still exist, because their faults have not ended.
    """
    closed: list[str] = []
    failures: list[str] = []
    for run in touched_runs(runs_dir):
        try:
            open_faults = _close_ledger(run, may_stand)
        except LabrysError as error:
            failures.append(str(error))
            continue
        if open_faults:
            closed.append(str(run.ledger))
            faults = counted(open_faults, "fault")
            say(
                f"heal: marked {faults} of {run.path} as undone, because the run's nodes no longer "
                "exist"
            )
    return closed, failures


def _close_ledger(run: RunDirectory, may_stand: Callable[[RunDirectory], bool]) -> int:
    """Return how many faults were still open in the ledger of a dead run."""
    events = read_ledger(run.ledger, with_gates=True)
    open_faults = in_force(events)
    if not open_faults or run.goes_on() or may_stand(run):
        return 0
    # The run's clock is gone; its last recorded time is the best estimate.
    last_ns = max(event.time for event in events)
    with Ledger(run.ledger, lambda: last_ns) as ledger:
        for fault in open_faults:
            ledger.record(fault.id, FaultStage.UNDONE, fault.kind)
    return len(open_faults)


def _report(healed: Healed, closed: list[str]) -> None:
    for line in healed.kept:
        click.echo(f"kept     {line}")
    for line in healed.failures:
        click.echo(f"failed   {line}", err=True)
    if not (healed.removed or closed or healed.kept or healed.failures):
        click.echo("nothing to heal")
