"""Waits for the one-shot jobs of a compose file, such as a migration, which clients must not meet.

A compose file does not say which services are jobs. One is taken for a job unless the file shows
that it stays, or it listens on a port.
"""

import time
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import TYPE_CHECKING, Final

from labrys.checkers.logs.last_words import SEARCHED_LINES, last_words
from labrys.control.environments.docker.containers.compose import Model
from labrys.control.environments.docker.containers.discovery import entry_of
from labrys.control.errors import ClusterError

if TYPE_CHECKING:
    from docker.models.containers import Container

ENDS_WITHIN_S: Final = 60.0
_POLL_S: Final = 0.1
_LOOK_EVERY: Final = 10
"""Whether a service listens is asked at one poll in so many."""
_LOG_LINES: Final = 10
COMPLETED: Final = "service_completed_successfully"
_LISTENS: Final = "0A"
_LOOPBACK: Final = ("7F", "00000000000000000000000001000000")
"""How such addresses end in /proc/net/tcp and tcp6. Docker's name server has one."""


def possible_jobs(model: Model, nodes: Collection[str]) -> list[str]:
    """Return the services besides `nodes` of which the file does not show that they stay."""
    services = model["services"]
    needs = [need for each in services.values() for need in (each.get("depends_on") or {}).items()]
    awaited = {name for name, how in needs if how.get("condition") == COMPLETED}
    return [
        name
        for name, service in services.items()
        if name not in nodes and (name in awaited or not _stays(service))
    ]


def _stays(service: Model) -> bool:
    policy = (service.get("deploy") or {}).get("restart_policy") or {}
    restarts = service.get("restart") in ("always", "unless-stopped")
    return restarts or policy.get("condition") == "any" or bool(service.get("ports"))


def await_jobs(
    jobs: "Sequence[Container]",
    sockets_of: "Callable[[Container], str]",
    say: Callable[[str], None],
    sleep: Callable[[float], None] = time.sleep,
) -> "list[Container]":
    """Wait until each of these has ended or listens; `sockets_of` returns its /proc/net/tcp*.

    Returns those that did neither in time. Raises ClusterError if one fails.
    """
    waiting = [*jobs]
    for poll in range(round(ENDS_WITHIN_S / _POLL_S)):
        waiting = [job for job in waiting if not has_ended(job)]
        if poll % _LOOK_EVERY == 0:
            waiting = [job for job in waiting if not _listens(sockets_of(job))]
        if not waiting:
            return []
        if poll == _LOOK_EVERY:
            say(f"compose: waiting for {_names(waiting)} to finish")
        sleep(_POLL_S)
    say(
        f"compose: {_names(waiting)}: neither exited nor listened on a port within "
        f"{ENDS_WITHIN_S:g} s, so the clients start now; set `restart: unless-stopped` to skip "
        "this wait"
    )
    return waiting


def assert_no_jobs(services: "Sequence[Container]") -> None:
    """Raise ClusterError if one that `await_jobs` returned has finished its work since."""
    for service in services:
        try:
            was_job = has_ended(service)
        except ClusterError:
            continue  # that was told: a fault may have ended it, and it is not under test
        if was_job:
            raise ClusterError(
                f"compose: the job {_names([service])} ran during the test; to make the clients "
                f"wait for it, let a service depend on it with `condition: {COMPLETED}`"
            )


def has_ended(job: "Container") -> bool:
    """Whether a job is done. Raises ClusterError with its log if it has failed."""
    job.reload()
    state: Mapping[str, object] = job.attrs["State"]
    if state["Running"]:  # also while it waits for `restart: on-failure`
        return False
    if code := state["ExitCode"]:
        name = _names([job])
        raise ClusterError(f"compose: {name} failed with exit code {code}{logged(name, job)}")
    return True


def _listens(sockets: str) -> bool:
    rows = [row for row in map(str.split, sockets.splitlines()) if row[3:4] == [_LISTENS]]
    return any(not row[1].partition(":")[0].endswith(_LOOPBACK) for row in rows)


def _names(jobs: "Sequence[Container]") -> str:
    return ", ".join(sorted({entry_of(job) for job in jobs}))


def logged(service: str, container: "Container") -> str:
    """Return the last lines of a container's log, to stand below a message."""
    log = container.logs(tail=SEARCHED_LINES).decode(errors="replace").splitlines()
    lines = last_words(log, _LOG_LINES)
    head = f"\n  {service} logged" + ("" if lines else " nothing")
    return head + "".join(f"\n    {line[:300]}" for line in lines)
