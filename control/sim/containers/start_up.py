"""Starts the containers of a project as `docker compose up` does, and waits for its jobs."""

from collections.abc import Callable, Mapping
from typing import Final

from labrys.checkers.logs.last_words import SEARCHED_LINES, last_words
from labrys.control.environments.docker.containers.compose import service_of_entry
from labrys.control.environments.docker.containers.jobs import COMPLETED, ENDS_WITHIN_S
from labrys.control.environments.process import State
from labrys.control.environments.supervisor import excerpt
from labrys.control.errors import ClusterError
from labrys.control.sim.containers.container import ContainerMachine
from labrys.control.sim.simulator import SECOND_NS, World
from labrys.control.spec.compose.project import Need, Project

NEEDS_WITHIN_S: Final = 600
_HEALTHY: Final = "service_healthy"
_POLL_S: Final = 0.1
_BEGUN_WITHIN_S: Final = 0.3
"""By then a container that fails at once has done so."""
_LOG_LINES: Final = 10


class StartUp:
    """The first start of all containers."""

    def __init__(
        self,
        world: World,
        project: Project,
        machines: Mapping[str, ContainerMachine],
        say: Callable[[str], None],
    ) -> None:
        self._world = world
        self._members = project.members
        self._machines = machines
        self._say = say
        self._undecided: list[ContainerMachine] = []
        """Other services that may be jobs, though they have not ended in time."""

    def run(self) -> None:
        """Return when the clients may begin. Raises ClusterError if a container has failed."""
        self._start_in_order()
        self._world.sleep(_BEGUN_WITHIN_S)
        self._await_jobs()
        for machine in self._machines.values():
            entry = machine.service.entry
            if machine.is_node and machine.state is State.DEAD:
                raise ClusterError(
                    f"{entry}: its container ended with exit code {machine.exit_code} before the "
                    f"test began{logged(machine)}"
                )
            _has_ended(machine, f"; to test without it, use --without {service_of_entry(entry)}")

    def assert_no_late_job(self) -> None:
        """Raise ClusterError if a service that was not waited for has finished its work since."""
        for machine in self._undecided:
            if machine.exit_code == 0:
                raise ClusterError(
                    f"compose: the job {machine.service.entry} ran during the test; to make the "
                    "clients wait for it, let a service depend on it with "
                    f"`condition: {COMPLETED}`"
                )

    def _start_in_order(self) -> None:
        waiting = {name: [*member.needs] for name, member in self._members.items()}
        until_ns = self._world.now_ns + NEEDS_WITHIN_S * SECOND_NS
        while True:
            for name, needs in [*waiting.items()]:
                needs[:] = [need for need in needs if not self._is_settled(need)]
                if not needs:
                    del waiting[name]
                    self._machines[name].start_container()
            if not waiting:
                return
            if self._world.now_ns > until_ns:
                awaited = (self._machines[n.machine] for needs in waiting.values() for n in needs)
                late = next(machine for machine in awaited if machine.lives)
                raise ClusterError(
                    f"compose: other services have waited {NEEDS_WITHIN_S} s for "
                    f"{late.service.entry}{logged(late)}"
                )
            self._world.sleep(_POLL_S)

    def _is_settled(self, need: Need) -> bool:
        try:
            return _is_met(self._machines[need.machine], need.condition)
        except ClusterError:
            if need.is_required:
                raise
            return True

    def _await_jobs(self) -> None:
        jobs = [self._machines[name] for name, its in self._members.items() if its.may_be_job]
        until_ns = self._world.now_ns + ENDS_WITHIN_S * SECOND_NS
        while jobs := [job for job in jobs if not (_has_ended(job) or job.is_listening)]:
            if self._world.now_ns > until_ns:
                self._undecided = jobs
                self._say(
                    f"compose: {', '.join(job.service.entry for job in jobs)}: neither exited nor "
                    f"listened on a port within {ENDS_WITHIN_S:g} s, so the clients start now; "
                    "set `restart: unless-stopped` to skip this wait"
                )
                return
            self._world.sleep(_POLL_S)


def logged(machine: ContainerMachine) -> str:
    """Return the last lines of a container's log, to stand below a message."""
    lines = last_words(excerpt((text for _, text in machine.log), SEARCHED_LINES, None), _LOG_LINES)
    head = f"\n  {machine.service.entry} logged" + ("" if lines else " nothing")
    return head + "".join(f"\n    {line[:300]}" for line in lines)


def _is_met(machine: ContainerMachine, condition: str) -> bool:
    """Whether a condition of `depends_on` holds. Raises ClusterError if it never will."""
    if not machine.lives or condition not in (_HEALTHY, COMPLETED):
        return bool(machine.lives)
    if condition == COMPLETED:
        return _has_ended(machine)
    entry, health = machine.service.entry, machine.health
    if health is None:
        raise ClusterError(f"compose: {entry} has no healthcheck, which {_HEALTHY} requires")
    if not health.has_passed and _has_ended(machine):
        raise ClusterError(f"compose: {entry} ended before it was healthy{logged(machine)}")
    if health.is_unhealthy:
        said = health.output.decode(errors="replace").strip()[-300:] or "it prints nothing"
        raise ClusterError(f"compose: the healthcheck of {entry} fails: {said}{logged(machine)}")
    return health.has_passed


def _has_ended(machine: ContainerMachine, hint: str = "") -> bool:
    """Whether a container is done. Raises ClusterError with its log if it has failed."""
    if machine.state is State.DEAD and machine.exit_code:
        raise ClusterError(
            f"compose: {machine.service.entry} failed with exit code {machine.exit_code}{hint}"
            + logged(machine)
        )
    return machine.state is State.DEAD
