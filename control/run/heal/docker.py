"""Removes what dead Docker runs left behind.

A netns run leaves nothing, because its namespaces end with its last process. A killed Docker run
leaves containers and a network, which have labels (see `engine`), and if it was killed while
building the image, a work folder. Everything that belongs to a living labrys process stays.
"""

import contextlib
from collections.abc import Callable
from pathlib import Path

import docker
import msgspec
import requests
from docker.errors import DockerException
from docker.models.containers import Container
from docker.models.networks import Network

from labrys.control.environments import ownership
from labrys.control.environments.backends import backend_of
from labrys.control.environments.docker import engine, node_image
from labrys.control.environments.docker.containers.container import Program
from labrys.control.environments.docker.containers.user_cluster import restore
from labrys.control.environments.docker.environment import collect
from labrys.control.errors import LabrysError, MachineError
from labrys.control.scenario.stored import unchecked_spec_of
from labrys.control.store.dead_runs import saved_logs
from labrys.control.store.run_directory import RunDirectory


class Healed(msgspec.Struct, frozen=True):
    """The results, as text to print."""

    removed: tuple[str, ...] = ()
    """Names of the removed containers, networks and folders."""
    kept: tuple[str, ...] = ()
    """Things that may be left over, but that this machine cannot decide, with the command that
    removes them."""
    failures: tuple[str, ...] = ()
    """Things that should have been removed or saved, but were not, with the reasons."""
    standing: tuple[str, ...] | None = ()
    """The runs whose nodes may still exist, with their faults; None: any Docker run."""

    def may_stand(self, run: RunDirectory) -> bool:
        """Whether nodes of a run may still exist. Those in netns end with their run."""
        if self.standing is None:
            return not run.has_spec or backend_of(unchecked_spec_of(run).env).uses_docker
        return str(run.path.resolve()) in self.standing


class _Leftover(msgspec.Struct):
    """Everything that one labrys process created for one run."""

    labels: dict[str, str]
    containers: list[Container] = []
    networks: list[Network] = []
    is_controller_gone: bool = False

    @property
    def is_dead(self) -> bool | None:
        """Whether the run is over; None if that is not known.

        The process may not be visible from here, because it runs in another container or ran before
        a reboot. Then the run is over if all its containers have stopped, because they never stop
        during a run. Containers with our label but without an owner are not ours.
        """
        if ownership.OWNER not in self.labels:
            return None
        lives = False if self.is_controller_gone else ownership.lives(self.labels)
        if lives is not None:
            return not lives
        stopped = [container.status in ("exited", "dead") for container in self.containers]
        return True if stopped and all(stopped) else None

    @property
    def names(self) -> list[str]:
        return engine.names(self.containers, self.networks)


def heal(say: Callable[[str], None], *, spare_finished: bool = False) -> Healed:
    """Remove the containers and networks of dead runs, after saving their logs; report each by
    `say`.

    With `spare_finished`, clusters of completed runs stay, because they were left on purpose
    (`--leave-cluster`). Logs go into the run directory, if it still exists. After a failure the
    others are still removed, and nothing is raised. Without a Docker engine there is nothing to
    heal; an engine that does not answer is reported, because it may have containers.
    """
    removed: list[str] = []
    kept: list[str] = []
    failures: list[str] = []
    standing: list[str] = []
    try:
        removed += node_image.remove_stale_work()
    except OSError as error:
        failures.append(f"cannot remove the work folder of an interrupted image build: {error}")
    try:
        client = engine.connect()
    except MachineError as error:
        if not isinstance(error.__cause__, FileNotFoundError):
            kept.append(f"containers of dead runs, if any: {error}")
            return Healed(tuple(removed), tuple(kept), tuple(failures), None)
        return Healed(tuple(removed), tuple(kept), tuple(failures))
    with contextlib.closing(client):
        try:
            leftovers = _leftovers(client)
        except (DockerException, requests.RequestException) as error:
            failures.append(f"docker: cannot list the containers of dead runs: {error}")
            return Healed(tuple(removed), tuple(kept), tuple(failures), None)
        for leftover in leftovers:
            dead = leftover.is_dead
            run = leftover.labels.get(engine.RUN, "")
            if spare_finished and RunDirectory(Path(run)).results.is_file():
                continue
            if dead:
                failures += _save_logs(leftover, Path(run))
                try:
                    for container in leftover.containers:
                        restore(container)
                    refusals = engine.remove(leftover.containers, leftover.networks)
                    engine.remove_volumes(client, run)
                except (LabrysError, DockerException, requests.RequestException) as error:
                    failures.append(f"{', '.join(leftover.names)}: not removed: {error}")
                    standing.append(run)
                else:
                    failures += refusals.values()
                    if gone := [name for name in leftover.names if name not in refusals]:
                        removed += gone
                        say(f"heal: removed {', '.join(gone)} of the dead run {run}")
            elif dead is None:
                kept.append(_by_hand(leftover, run))
                standing.append(run)
    return Healed(tuple(removed), tuple(kept), tuple(failures), tuple(standing))


def _leftovers(client: docker.DockerClient) -> list[_Leftover]:
    """Return everything with our label, by run and owner."""
    found: dict[tuple[str, ...], _Leftover] = {}

    def of(labels: dict[str, str]) -> _Leftover:
        key = tuple(
            labels.get(name, "") for name in (engine.RUN, ownership.OWNER, ownership.PROCESS_TABLE)
        )
        if key not in found:
            is_gone = engine.is_controller_gone(client, labels)
            found[key] = _Leftover(labels, is_controller_gone=is_gone)
        return found[key]

    containers, networks = engine.labelled(client, engine.LABEL)
    for container in containers:
        of(container.labels).containers.append(container)
    for network in networks:
        of(network.attrs.get("Labels") or {}).networks.append(network)
    return list(found.values())


def _save_logs(leftover: _Leftover, run_dir: Path) -> list[str]:
    """Copy the nodes' logs into their run directory; return the errors."""
    if not run_dir.is_absolute() or not run_dir.is_dir():
        return []
    failures = []
    for container in leftover.containers:
        labels = container.labels
        try:
            with saved_logs(run_dir) as nodes:
                if engine.DATABASE in labels:
                    node = labels[engine.DATABASE]
                    Program(node, container, was_killed=True).save_log(nodes / node)
                elif engine.NODE in labels:
                    collect(container, nodes / labels[engine.NODE])
        except (LabrysError, OSError) as error:
            failures.append(str(error))
    return [*dict.fromkeys(failures)]


def _by_hand(leftover: _Leftover, run: str) -> str:
    containers = " ".join(engine.names(leftover.containers, []))
    networks = " ".join(engine.names([], leftover.networks))
    commands = [f"docker rm -fv {containers}"] * bool(containers)
    commands += [f"docker network rm {networks}"] * bool(networks)
    return (
        f"{', '.join(leftover.names)}: created for {run or 'an unnamed run'}, but labrys cannot "
        "tell whether that run is still active; if it has finished, clean up with: "
        f"{' && '.join(commands)}"
    )
