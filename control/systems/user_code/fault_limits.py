"""The limits of a user's fault: in a hunt, and if the nodes run from images."""

from collections.abc import Callable, Collection, Mapping
from contextvars import ContextVar
from functools import partial
from typing import Any, Final

from labrys.control.errors import ClusterError
from labrys.control.systems.user_code.own_fault import Fault
from labrys.control.systems.user_code.system_uses import PROGRAMS, members_used_by

_OF_MACHINES: Final = ("run", "pid", "upload")
"""The methods of a system that would not reach the container of the database."""
_OF_PROCESSES: Final = ("kill", "stop", "start", "pause", "resume", "stop_all", "start_all")
_is_in_fault = ContextVar("is_in_fault", default=False)


def acts_on_machines(fault: type, system: type) -> bool:
    """Whether the code of a fault uses the system's `run`, `upload` or `pid`."""
    return not members_used_by(fault, system).isdisjoint(_OF_MACHINES)


def acts_on_processes(fault: type, system: type) -> bool:
    """Whether the code of a fault uses the system's `pid`, or a method such as `kill`."""
    return not members_used_by(fault, system).isdisjoint((*_OF_PROCESSES, "pid"))


def erases_data(fault: type, system: type) -> bool:
    """Whether the code of a fault uses the system's `lose_data` or `make_newcomer`."""
    return not members_used_by(fault, system).isdisjoint(("lose_data", "make_newcomer"))


def is_command(fault: type, system: type) -> bool:
    """Whether a fault looks like a maintenance command: it has no undo, and stops no process."""
    has_undo = getattr(fault, "undo", None) is not Fault.undo
    return not has_undo and not acts_on_processes(fault, system)


def only_sends_requests(fault: type, system: type) -> bool:
    """Whether the code of a fault has no other means to reach the process of a node."""
    return members_used_by(fault, system).isdisjoint((*_OF_PROCESSES, *_OF_MACHINES, PROGRAMS))


def conflict_of(fault: type[Fault] | None, needs: Collection[str]) -> str | None:
    """Return why a built-in system's fault would break a workload with these needs, if it would."""
    reasons: Mapping[str, str] = getattr(fault, "_breaks", {})
    return next((why for need, why in reasons.items() if need in needs), None)


def needs_installed_program(method: str) -> str:
    """Return why a fault cannot call this method of its system."""
    return (
        f"it calls {method}(), which only works if labrys starts the database process, but here "
        "the database runs in its own container"
    )


class FaultThrough:
    """Has the methods of a `Fault`, and calls each of them through `run`."""

    def __init__(self, fault: Fault, run: Callable[[Callable[[], Any]], Any]) -> None:
        def call(method: str, node: str) -> Any:
            return run(partial(getattr(fault, method), node))

        self.apply, self.undo = partial(call, "apply"), partial(call, "undo")
        self.evidence = partial(call, "evidence")


def refusing_commands(system: object) -> Callable[[Callable[[], Any]], Any]:
    """Return a `run` for real containers, during which the system refuses to run commands."""
    vars(system).update({name: _limited(name, getattr(system, name)) for name in _OF_MACHINES})

    def run(work: Callable[[], Any]) -> Any:
        token = _is_in_fault.set(True)
        try:
            return work()
        finally:
            _is_in_fault.reset(token)

    return run


def _limited(name: str, method: Callable[..., Any]) -> Callable[..., Any]:
    def call(*args: Any, **more: Any) -> Any:
        if _is_in_fault.get():
            raise ClusterError(needs_installed_program(name))
        return method(*args, **more)

    return call
