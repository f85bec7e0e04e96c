"""Roles: the nodes of a system that run the same program, such as `app` in front of `db`.

This is what a user's file declares; `roles.stack` makes one system of it. docs/roles.md shows how.
"""

from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Any, Final, TypeVar, overload

from labrys.control.systems.process_system import Option, ProcessSystem

_HookT = TypeVar("_HookT", bound=Callable[[Any], object])
LISTENING: Final = "listening"
HEALTHY: Final = "healthy"


class Role:
    """A group of nodes in a system, declared in its class as in `db = Role("postgres")`.

    Roles start in the order of their declaration. The class itself describes the role that serves
    clients. In its methods, `self.db` is the system of the role `db`, with its own `nodes`,
    `endpoint(node)` and so on.
    """

    def __init__(
        self,
        system: str | type[ProcessSystem] | None = None,
        *,
        count: int | None = None,
        command: Sequence[object] | Callable[[Any, str], Sequence[object]] | None = None,
        image: str | None = None,
        service: str | Sequence[str] | None = None,
        port: int | None = None,
        health_path: str | None = None,
        options: Mapping[str, Option] | None = None,
        serves: bool = False,
        once: bool = False,
        faults: Collection[str] | None = None,
    ) -> None:
        """`system` is a built-in one or a class, and `options` are its options.

        `command`, `image`, `port` and `health_path` replace those of the system; a function as
        `command` is called like a method of the class. `service` names the services of a compose
        file, if they are not called like the role. Clients go to the role that `serves`, by default
        the last. A role with `once` runs to its end before the next role starts, like a migration.
        `faults` lists the only kinds of faults that the role gets, unless a test names the role.
        """
        self.system = system
        self.count = count
        self.command = command
        self.image = image
        self.service = service
        self.port = port
        self.health_path = health_path
        self.options = {} if options is None else options
        self.serves = serves
        self.once = once
        self.faults = faults
        self._name = ""

    def once_listening(self, method: _HookT) -> _HookT:
        """Mark a method that runs once, when every node of the role accepts connections.

        Use it to join nodes that cannot become healthy until they form a cluster.
        """
        vars(method).setdefault("_hooks", []).append((self, LISTENING))
        return method

    def once_healthy(self, method: _HookT) -> _HookT:
        """Mark a method that runs once, when the role is healthy and before the next role starts.

        Use it to create a schema, for example.
        """
        vars(method).setdefault("_hooks", []).append((self, HEALTHY))
        return method

    def __set_name__(self, owner: type, name: str) -> None:
        self._name = self._name or name

    @overload
    def __get__(self, system: None, owner: type) -> "Role": ...
    @overload
    def __get__(self, system: ProcessSystem, owner: type) -> Any: ...
    def __get__(self, system: ProcessSystem | None, owner: type) -> Any:
        parts = getattr(getattr(system, "env", None), "_parts", {})
        return parts.get(self._name, self)


def _members(system: type) -> dict[str, Any]:
    return {name: each for base in reversed(system.__mro__) for name, each in vars(base).items()}


def roles_of(system: type) -> dict[str, Role]:
    """Return the roles of a class by name, in the order of their start."""
    return {name: each for name, each in _members(system).items() if isinstance(each, Role)}


def marks(system: type) -> list[tuple[str, str, str]]:
    """Return method, role and moment of each mark, also if a subclass has replaced the method."""
    return [
        (name, role._name, moment)
        for base in reversed(system.__mro__)
        for name, each in vars(base).items()
        for role, moment in getattr(each, "__dict__", {}).get("_hooks", ())
    ]


def hooks_of(system: type, role: str, moment: str) -> list[str]:
    """Return the names of the methods to call."""
    return [*dict.fromkeys(name for name, *its in marks(system) if its == [role, moment])]
