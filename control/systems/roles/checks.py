"""Finds mistakes in the roles of a user's class, before anything is started."""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Final

from labrys.control.base.node_names import NOT_FOR_ROLES
from labrys.control.systems.process_system import ProcessSystem
from labrys.control.systems.roles.role import LISTENING, Role, marks, roles_of
from labrys.control.systems.roles.serving import roles_without_port, serving_role
from labrys.control.systems.user_code.own_results import is_words

COUNT_MAX: Final = 253
_NAME: Final = re.compile(r"[a-z]([a-z0-9_]{0,28}[a-z])?")
_OF_SYSTEMS: Final = (
    "env",
    "seed",
    "bug",
    "options",
    "environ",
    "damaged",
    "lost",
    "leaders",
    "members",
)


def mistakes(system: type[ProcessSystem]) -> Iterator[tuple[str, str]]:
    """Yield the name of a role or of a marked method, and what is wrong with it."""
    roles = roles_of(system)
    for name, role in roles.items():
        for problem in (*_of_name(name, role), *_of_arguments(role)):
            yield name, f"role {name}: {problem}"
    if roles and all(role.once for role in roles.values()):
        yield [*roles][-1], "every role has once=True, but one has to serve the clients"
        return
    for name, role in roles.items():
        if role.serves and name != (serving := serving_role(system)):
            yield (
                name,
                f"role {name}: only one role can serve the clients, and {serving} already does",
            )
    for method, name, moment in marks(system):
        if name not in roles:
            yield method, f"{method} would never run: its Role is not an attribute of this class"
        elif moment == LISTENING and (roles[name].once or name in roles_without_port(system)):
            yield (
                method,
                f"{method} waits until {name} listens, but that role has no port; set one with "
                "Role(port=...)",
            )


def is_free(name: str) -> bool:
    """Whether labrys has no other use for this name."""
    return not (name in NOT_FOR_ROLES or name in _OF_SYSTEMS or hasattr(ProcessSystem, name))


def _of_name(name: str, role: Role) -> Iterator[str]:
    if not _NAME.fullmatch(name):
        yield (
            "use up to 30 lower-case letters, digits and _, and begin and end with a letter, "
            "because labrys appends node numbers. If the service has a different name, pass "
            "service='...'"
        )
    elif not is_free(name):
        yield "labrys uses this name; choose another"
    elif role._name != name:
        yield (
            f"this role reuses the Role object of {role._name}; create a separate Role(...) for "
            "each role"
        )


def _of_arguments(role: Role) -> Iterator[str]:
    wanted: Mapping[str, tuple[Callable[[object], bool], str]] = {
        "system": (_is_system, "the name of a built-in system, or a class without roles"),
        "count": (_is_up_to(COUNT_MAX), f"a whole number from 1 to {COUNT_MAX}"),
        "command": (
            _is_command,
            "a list of command-line arguments, or a function (self, node) that returns one",
        ),
        "image": (lambda value: isinstance(value, str), "a string, e.g. 'redis:7'"),
        "service": (_is_services, "the name of a service, or a list of them"),
        "port": (_is_up_to(65535), "a whole number from 1 to 65535"),
        "health_path": (lambda value: str(value).startswith("/"), "a string such as '/ok'"),
        "options": (lambda value: isinstance(value, Mapping), "a mapping"),
        "once": (lambda value: isinstance(value, bool), "True or False"),
        "faults": (is_words, "a list of fault kinds, e.g. ['answers'], or [] for none"),
    }
    for name, (fits, told) in wanted.items():
        value = getattr(role, name)
        if value is not None and not fits(value):
            yield f"{name} must be {told}, not {value!r:.100}"
    for name in ("serves", "port", "health_path", "faults") if role.once else ():
        if getattr(role, name):
            yield f"a role with once=True has ended before the test begins, so remove `{name}`"


def _is_system(value: object) -> bool:
    if isinstance(value, type):
        return issubclass(value, ProcessSystem) and not roles_of(value)
    return isinstance(value, str) and value.isalnum()


def _is_up_to(most: int) -> Callable[[object], bool]:
    return lambda value: type(value) is int and 1 <= value <= most


def _is_command(value: object) -> bool:
    return callable(value) or (isinstance(value, Sequence) and not isinstance(value, str | bytes))


def _is_services(value: object) -> bool:
    return bool(value) and (isinstance(value, str) or is_words(value))
