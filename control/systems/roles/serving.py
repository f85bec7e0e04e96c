"""Decides which role serves the clients, and which roles have no port.

The last role serves the clients and listens on the class's `port`, unless it is evidently a worker.
"""

import inspect
import re
from typing import Final

from labrys.control.systems.hosting.eligible import can_host
from labrys.control.systems.process_system import ProcessSystem
from labrys.control.systems.roles.role import Role, roles_of

_WORKER: Final = re.compile(r"(^|_)(workers?|consumers?|celery|beat|scheduler|cron)($|_)")
_OF_SERVING: Final = ("install", "command", "first_start", "data_dir")
"""Methods of the class that must keep applying to the role that they were written for."""


def serving_role(system: type[ProcessSystem]) -> str:
    """Return the name of the role that clients go to."""
    roles = _lasting(system)
    *earlier, last = roles
    if stated := [name for name, role in roles.items() if role.serves]:
        return stated[0]
    if _has_port(system, roles[last]):
        return last
    if roles[last].command and _defines(system, "command"):
        without_command = [name for name in earlier if not _can_start(roles[name])]
        return without_command[-1] if without_command else last
    servers = [
        name
        for name in earlier
        if (roles[name].port or roles[name].health_path) and not isinstance(roles[name].system, str)
    ]
    is_worker = _WORKER.search(last) or _is_avoided(system, last)
    is_bound = any(_defines(system, name) for name in _OF_SERVING)
    return servers[-1] if servers and is_worker and not is_bound else last


def roles_without_port(system: type[ProcessSystem]) -> list[str]:
    """Return the roles that are healthy as long as their processes run, such as workers."""
    serving = serving_role(system)

    def has_port(name: str, role: Role) -> bool:
        if role.port or role.health_path:
            return True
        if name == serving:
            is_stated = _has_port(system, role)
            return bool(system.port) and (is_stated or not _is_avoided(system, name))
        return bool(role.system) and bool(getattr(role.system, "port", True))

    return [name for name, role in _lasting(system).items() if not has_port(name, role)]


def _lasting(system: type) -> dict[str, Role]:
    return {name: role for name, role in roles_of(system).items() if not role.once}


def _can_start(role: Role) -> bool:
    return bool(role.system or role.command or role.image)


def _defines(system: type, name: str) -> bool:
    return getattr(system, name, None) != getattr(ProcessSystem, name, None)


def _has_port(system: type[ProcessSystem], role: Role) -> bool:
    """Whether anything says that a role listens, if the class describes that role."""
    if not _can_start(role) and can_host(system):
        return True
    own = (vars(base) for base in system.__mro__ if not issubclass(ProcessSystem, base))
    is_stated = any({"port", "health_path", "health", "endpoint"} & each.keys() for each in own)
    return bool(
        role.port or role.health_path or getattr(role.system, "port", role.system) or is_stated
    )


def _is_avoided(system: type[ProcessSystem], name: str) -> bool:
    """Whether the clients ignore the node that they are given, and name another role instead."""
    function = inspect.unwrap(system.client)
    if not inspect.isfunction(function) or len((code := function.__code__).co_varnames) < 2:
        return False
    import dis  # Only this rare case needs it.

    loads = (each.argval for each in dis.get_instructions(code) if "LOAD" in each.opname)
    used = {word for each in loads for word in (each if isinstance(each, tuple) else (each,))}
    named = {str(word).rstrip("0123456789") for word in used} & roles_of(system).keys()
    return bool(named) and name not in named and used.isdisjoint((code.co_varnames[1], "nodes"))
