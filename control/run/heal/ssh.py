"""Cleans the hosts of dead ssh runs.

A run that may hold hosts has a file with their names (see `held_hosts`), so only those are
contacted, however many runs are stored. If another run has used a host since, that run has cleaned
it.
"""

from collections.abc import Callable
from pathlib import Path

from labrys.control.environments.ssh.held_hosts import Held, forget_held, read_held
from labrys.control.errors import LabrysError
from labrys.control.nemesis.package import each
from labrys.control.run.heal.docker import Healed
from labrys.control.run.heal.own_faults import undo_own
from labrys.control.store.dead_runs import saved_logs
from labrys.control.store.run_directory import RunDirectory, touched_runs


def heal_hosts(runs_dir: Path, say: Callable[[str], None]) -> Healed:
    """Clean the hosts that dead runs below `runs_dir` still hold; report each by `say`.

    A host that cannot be reached is reported as a failure and stays listed; the others are still
    cleaned.
    """
    removed: list[str] = []
    failures: list[str] = []
    standing: list[str] = []
    for run in touched_runs(runs_dir):
        try:
            held = read_held(run.path)
            if held is None or run.goes_on():
                continue
            cleaned, errors = _finish(run, held, say)
        except (LabrysError, OSError) as error:
            cleaned, errors = [], [str(error)]
        removed += cleaned
        failures += errors
        if errors:
            standing.append(str(run.path.resolve()))
    return Healed(removed=tuple(removed), failures=tuple(failures), standing=tuple(standing))


def _finish(
    run: RunDirectory, held: Held, say: Callable[[str], None]
) -> tuple[list[str], list[str]]:
    """Return the cleaned nodes and the errors."""
    from labrys.control.environments.ssh.environment import SshEnvironment

    nodes = tuple(held.hosts)
    env = SshEnvironment(nodes, run.path, say, tuple(held.hosts.values()), token=held.token)
    undo = undo_own(run, env)
    with saved_logs(run.path) as logs:
        found, errors = each(nodes, lambda node: env.finish(node, logs / node, undo))
    env.close()
    cleaned = [f"{node} on {held.hosts[node]}" for node, was_there in found.items() if was_there]
    if cleaned:
        say(f"heal: cleaned {', '.join(cleaned)}, left by the dead run {run.path}")
    if not errors:
        forget_held(run.path)
    return cleaned, [f"{run.path}: {node}: {error}" for node, error in errors.items()]
