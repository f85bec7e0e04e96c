"""The system of one role. Its `nodes` are those of that role, and it can reach all others."""

from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final

from labrys.control.base.choices import check_choice
from labrys.control.base.node_names import by_role, role_of
from labrys.control.environments.base import Environment
from labrys.control.environments.process import State
from labrys.control.systems.process_system import ProcessSystem
from labrys.control.systems.roles.once import Once
from labrys.control.systems.roles.role import Role, roles_of
from labrys.control.systems.roles.serving import roles_without_port, serving_role

OF_NODE: Final = (
    *("client", "docker_options", "endpoint", "health", "install", "running_version"),
    *("start_command", "start", "stop", "kill", "pause", "resume", "state"),
)
"""The methods that the role of their node has to answer, whichever system is asked."""


class Within:
    """An environment with only the nodes of one role."""

    def __init__(self, whole: Environment, role: str, parts: Mapping[str, ProcessSystem]) -> None:
        """`parts` are the systems of all roles; they may be added later."""
        self.nodes = by_role(whole.nodes)[role]
        self._whole = whole
        self._parts = parts

    def address(self, node: str) -> str:
        """See `Environment`. Raises UsageError for a role with several nodes, say."""
        check_choice("node", node, self._whole.nodes, list_all=True)
        return self._whole.address(node)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._whole, name)


def own_class(
    owner: type[ProcessSystem], name: str, find: Callable[[str], type[ProcessSystem]]
) -> type[ProcessSystem]:
    """Return the class that a role would have if it were alone."""
    roles = roles_of(owner)
    role, serving = roles[name], serving_role(owner)
    system = find(role.system) if isinstance(role.system, str) else role.system or ProcessSystem
    bases = (system,)
    if name == serving:
        bases = (owner,) if issubclass(owner, system) else (owner, system)  # type: ignore[assignment]
    given = {each: getattr(role, each) for each in ("image", "port", "health_path")}
    facts = {each: value for each, value in given.items() if value is not None}
    facts["option_defaults"] = {**system.option_defaults, **bases[0].option_defaults}
    if role.command is not None:
        facts |= dict.fromkeys(("command", "first_start"), _command(role, serving, name))
    if role.health_path is not None:
        facts["health"] = ProcessSystem.health
    elif name in roles_without_port(owner) and bases[0].health is ProcessSystem.health:
        facts["health"] = _runs
    if not isinstance(role.system, str):
        facts |= {each: other for each, other in roles.items() if not hasattr(bases[0], each)}
    shown = name if bases[0] is ProcessSystem else bases[0].__name__
    facts["__module__"] = bases[0].__module__
    if role.once:
        facts["healthy_within_s"] = max(owner.healthy_within_s, system.healthy_within_s)
    return type(shown, (Once, *bases) if role.once else bases, facts)


def among_others(own: type[ProcessSystem], process_name: str) -> type[ProcessSystem]:
    """Return the class with methods that pass the nodes of other roles on."""
    passing: dict[str, Any] = {name: _passing(name, getattr(own, name)) for name in OF_NODE}
    passing["_has_client_command"] = own._has_client_command
    return type(own.__name__, (own,), {**passing, "process_name": process_name})


def _runs(self: ProcessSystem, node: str) -> str | None:
    """The health of a program without a port, such as a worker."""
    return None if self.state(node) is State.RUNNING else "the process is not running"


def _command(role: Role, serving: str, name: str) -> Callable[[Any, str], Sequence[object]]:
    def command(self: Any, node: str) -> Sequence[object]:
        words = role.command or ()
        # After an upgrade `self` is another system than that of the run, with another version.
        owner = self if name == serving else self.env._parts[serving]
        return words(owner, node) if callable(words) else words

    return command


def _passing(name: str, own: Callable[..., Any]) -> Callable[..., Any]:
    def call(self: Any, node: str, *args: Any, **more: Any) -> Any:
        if node in self.nodes:
            return own(self, node, *args, **more)
        check_choice("node", node, self.env._whole.nodes, list_all=True)
        return getattr(self.env._parts[role_of(node)], name)(node, *args, **more)

    return call
