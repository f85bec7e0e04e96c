"""One system made of several, one for each role.

A run, its faults and its checks see the `Stack`, which has all nodes. It passes what concerns a
node to the system of that node's role (see `part`), and starts the roles in their order.
"""

from collections.abc import Callable, Mapping, Sequence
from functools import cache, partial
from typing import Any, ClassVar, Final, TypeVar

from labrys.checkers.checker import Checker
from labrys.checkers.logs.by_role import LogsByRole, OfNodes
from labrys.checkers.logs.checker import LogPatterns
from labrys.checkers.run.agreement import Agreement
from labrys.checkers.support.reads import is_of_run
from labrys.control.base.choices import check_choice
from labrys.control.base.node_names import by_role, role_of
from labrys.control.environments.base import Environment
from labrys.control.errors import UsageError
from labrys.control.systems.base import KeepsData, KnowsLeaders
from labrys.control.systems.clients.asking import asks_nodes
from labrys.control.systems.forming import STARTS_WITHIN_S, Outlast, await_listening
from labrys.control.systems.process_system import Option, ProcessSystem
from labrys.control.systems.roles import part as _part
from labrys.control.systems.roles.role import HEALTHY, LISTENING, Role, hooks_of, roles_of
from labrys.control.systems.roles.serving import roles_without_port, serving_role

_T = TypeVar("_T")
_State = dict[str, Any] | None

_OF_SERVING: Final = (
    *("offers", "port", "health_path", "pypi_package", "progress_within_s", "keeps_data_mib"),
    *("redirects_clients", "data_outlives_runs", "image", "releases", "bugs", "probes", "aims"),
    *("transaction_level", "swarm_options", "followers_refuse", "_has_client_command"),
    *("allows_stale_reads", "survives_faults", "_snapshot_logs"),
)
"""What the role that serves the clients says for the whole."""


class Stack(ProcessSystem):
    """The base of the classes that `stacked` makes."""

    roles: ClassVar[Mapping[str, Role]]
    serving: ClassVar[str]
    """The role that clients go to; its system is of the user's class."""
    classes: ClassVar[Mapping[str, type[ProcessSystem]]]
    """By role, in the order of their start."""
    without_port: ClassVar[Sequence[str]]
    """The roles that are healthy as long as their processes run, such as workers."""

    def __init__(
        self,
        env: Environment,
        *,
        seed: int = 0,
        bug: str | None = None,
        options: Mapping[str, Any] | None = None,
    ) -> None:
        self.parts: dict[str, ProcessSystem] = {}
        super().__init__(env, seed=seed, bug=bug, options=options)
        for role, its in self._by_role(options or {}).items():
            if role not in by_role(env.nodes) and self.roles[role].once:
                continue  # Compose runs it.
            within: Any = _part.Within(env, role, self.parts)
            part = self.parts[role] = _part.among_others(self.classes[role], self.process_name)(
                within, seed=seed, bug=bug if role == self.serving else None, options=its
            )
            part.damaged, part._labrys_files_read = self.damaged, self._labrys_files_read
        self._has_begun = False
        self.give_up: Callable[[], bool] = bool
        """Ends the waits of `start_all`."""
        self.on_first_start: Callable[[ProcessSystem, Sequence[str]], None] = lambda *_: None
        """Gets each role that has just been started, and the nodes of the roles after it."""
        self.await_start: Callable[[ProcessSystem, float], bool] = lambda part, timeout_s: (
            part.await_healthy(timeout_s, give_up=self.give_up)
        )
        """Waits until a role is healthy for the first time."""
        self.outlast: Outlast = lambda *_: False

    @property
    def environ(self) -> Mapping[str, Mapping[str, str]]:
        return self.parts[self.serving].environ

    @environ.setter
    def environ(self, variables: Mapping[str, Mapping[str, str]]) -> None:
        for part in self.parts.values():
            part.environ = variables

    # ---- options: `db.isolation` is one of the role `db` ---------------------------------------

    @classmethod
    def option_names(cls) -> Sequence[str]:
        return [
            *cls._as_one(
                {role: dict.fromkeys(its.option_names()) for role, its in cls.classes.items()}
            )
        ]

    @classmethod
    def parse_options(cls, options: Mapping[str, Any]) -> dict[str, Option]:
        for name in options:
            check_choice("system option", name, cls.option_names(), where="--system-option")
        given = cls._by_role(options)
        return cls._as_one({role: cls.classes[role].parse_options(given[role]) for role in given})

    @classmethod
    def fetch(cls, env: str, options: Mapping[str, Option]) -> None:
        for role, its in cls._by_role(options).items():
            cls.classes[role].fetch(env, its)

    @classmethod
    def _by_role(cls, options: Mapping[str, Any]) -> dict[str, dict[str, Any]]:
        found = {name: dict(role.options) for name, role in cls.roles.items()}
        for name, value in options.items():
            role, dot, rest = name.partition(".")
            if dot and role in found and role != cls.serving:
                found[role][rest] = value
            else:
                found[cls.serving][name] = value
        return found

    @classmethod
    def _as_one(cls, options: Mapping[str, Mapping[str, _T]]) -> dict[str, _T]:
        return {
            name if role == cls.serving else f"{role}.{name}": value
            for role, its in options.items()
            for name, value in its.items()
        }

    # ---- logs and messages ---------------------------------------------------------------------

    @classmethod
    def checkers(cls) -> tuple[Checker, ...]:
        """Return those of all roles. Each sees the logs and states of its own role only."""
        logs = dict.fromkeys(cls.classes, LogPatterns())
        others: list[Checker] = []
        for role, system in cls.classes.items():
            for checker in system.checkers():
                if type(checker) is LogPatterns:
                    logs[role] = checker
                elif not isinstance(checker, Agreement):  # it is added where there are states
                    sees_all = role == cls.serving and not is_of_run(checker)
                    others.append(checker if sees_all else OfNodes(checker, partial(_has, role)))
        order = [*cls.roles]
        needs = {
            name: order[:place]
            for place, (name, role) in enumerate(cls.roles.items())
            if not isinstance(role.system, str)
        }
        return (LogsByRole(logs, needs, role_of, cls.serving), *others)

    @classmethod
    def describe_message(cls, data: bytes) -> str | None:
        """See `ProcessSystem`; the first role that can read it says."""
        said = (system.describe_message(data) for system in cls.classes.values())
        return next(filter(None, said), None)

    # ---- all nodes -----------------------------------------------------------------------------

    def install_all(self) -> None:
        for part in self.parts.values():
            part.install_all()

    def start_all(self) -> None:
        """Start the roles; the first time each when the one before is healthy and prepared."""
        is_first, self._has_begun = not self._has_begun, True
        later = [node for part in self.parts.values() for node in part.nodes]
        for role, part in self.parts.items():
            part.start_all()
            if not is_first:
                continue
            later = later[len(part.nodes) :]
            self.on_first_start(part, later)
            if hooks := hooks_of(self.classes[self.serving], role, LISTENING):
                if not await_listening(part, self.give_up, self.outlast):
                    return
                self._call(hooks)
            if not self.await_start(part, STARTS_WITHIN_S):
                return
            if hooks := hooks_of(self.classes[self.serving], role, HEALTHY):
                self._call(hooks)

    @asks_nodes
    def _call(self, hooks: Sequence[str]) -> None:
        for name in hooks:
            getattr(self.parts[self.serving], name)()

    def await_healthy(self, timeout_s: float, *, give_up: Callable[[], bool]) -> bool:
        """Wait for one role after the other: an application is not to blame for its database."""
        parts = self.parts.values()
        is_healthy = all(part.await_healthy(timeout_s, give_up=give_up) for part in parts)
        self.lost = frozenset().union(*(part.lost for part in parts))
        return is_healthy

    def _end_set_up(self) -> None:
        for part in self.parts.values():
            part._end_set_up()

    def stop_all(self) -> None:
        """Stop the roles in the reverse order, so that none loses what it depends on."""
        for part in reversed(self.parts.values()):
            part.stop_all()

    def statuses(self) -> dict[str, _State]:
        return {node: its for part in self.parts.values() for node, its in part.statuses().items()}

    def end_states(self, timeout_s: float, *, give_up: Callable[[], bool]) -> dict[str, _State]:
        """Return the states of the nodes that have others of their role to be compared with."""
        parts = (part for part in self.parts.values() if len(part.nodes) > 1)
        found = (part.end_states(timeout_s, give_up=give_up) for part in parts)
        return {node: its for states in found for node, its in states.items()}


def parts_of(system: ProcessSystem) -> Sequence[ProcessSystem]:
    """Return the system of each role; without roles, that one."""
    return [*system.parts.values()] if isinstance(system, Stack) else [system]


def as_written(system: ProcessSystem) -> ProcessSystem:
    """Return the system that is of the user's class."""
    return system.parts[system.serving] if isinstance(system, Stack) else system


def classes_of(system: type[ProcessSystem]) -> Mapping[str, type[ProcessSystem]]:
    """Return the class of each role, that of the clients first; nothing without roles."""
    if not issubclass(system, Stack):
        return {}
    return {system.serving: system.classes[system.serving], **system.classes}


def dependencies_of(system: object) -> list[str]:
    """Return the roles of a system, or of its class, that have a port but serve no clients."""
    stack = system if isinstance(system, type) else type(system)
    if not issubclass(stack, Stack):
        return []
    others = {stack.serving, *stack.without_port}
    return [name for name, role in stack.roles.items() if not (role.once or name in others)]


def nodes_needed(system: type[ProcessSystem], nodes: Sequence[str]) -> dict[str, list[str]]:
    """Return, for each node, the nodes of other roles that it may depend on.

    A role may need those that start before it, and the role that serves clients may need any.
    """
    if not issubclass(system, Stack):
        return {}
    order = [*system.classes]

    def may_need(role: str, other: str) -> bool:
        is_earlier = order.index(other) < order.index(role)
        return is_earlier or (role == system.serving and other != role)

    return {
        node: [other for other in nodes if may_need(role_of(node), role_of(other))]
        for node in nodes
    }


def without_data(system: type) -> dict[str, str]:
    """Return the roles that have no `data_dir`, if another has one, with words for that."""
    bare = [role for role, its in classes_of(system).items() if not issubclass(its, KeepsData)]
    lack = getattr(system, "_lack_of_data", "has no method data_dir")
    return dict.fromkeys(bare, lack) if issubclass(system, KeepsData) else {}


def images_of(system: type[ProcessSystem]) -> list[str]:
    """Return the images that the nodes of a system run from."""
    return sorted({its.image for its in (system, *classes_of(system).values()) if its.image})


@cache
def stacked(owner: type, find: Callable[[str], type[ProcessSystem]]) -> type[ProcessSystem]:
    """Return the `Stack` of a class with roles, and any other class as it is.

    `find` returns a built-in system. Raises UsageError for roles that no environment can run.
    """
    roles = roles_of(owner)
    if not roles:
        return owner
    serving = serving_role(owner)
    classes = {name: _part.own_class(owner, name, find) for name in roles}
    if (
        classes[serving].client is ProcessSystem.client
        and not classes[serving]._has_client_command()
    ):
        raise UsageError(f"{owner.__name__}: has no method client(self, node, access)")
    facts: dict[str, Any] = {"roles": roles, "serving": serving, "classes": classes}
    facts["without_port"] = roles_without_port(owner)
    facts |= {name: getattr(classes[serving], name) for name in _OF_SERVING}
    facts |= {name: _of_node(name) for name in _part.OF_NODE}
    facts |= {**_where(owner, classes), **_capabilities(classes)}
    facts["healthy_within_s"] = max(each.healthy_within_s for each in classes.values())
    facts["_has_native_clients"] = any(each._has_native_clients for each in classes.values())
    lifetimes_s = (each.keeps_data_s for each in classes.values())
    facts["keeps_data_s"] = min(filter(None, lifetimes_s), default=None)
    stack: type[Stack] = type(owner.__name__, (Stack,), facts)
    stack.__module__ = owner.__module__  # only now, or its private facts would count as the user's
    defaults = {
        role: {**its.option_defaults, **roles[role].options} for role, its in classes.items()
    }
    stack.option_defaults = stack._as_one(defaults)
    return stack


def _where(owner: type, classes: Mapping[str, type[ProcessSystem]]) -> dict[str, Any]:
    """Return what all roles together say about environments."""
    for role, each in classes.items():
        if each._speaks_lines:
            raise UsageError(
                f"{owner.__name__}: role {role}: its nodes do not use a network, so other roles "
                "cannot reach them"
            )
    bound = {role: each for role, each in classes.items() if each.only_env is not None}
    if len({each.only_env for each in bound.values()}) > 1:
        told = ", ".join(f"{role} only in {each.only_env}" for role, each in bound.items())
        raise UsageError(f"{owner.__name__}: its roles have no environment in common: {told}")
    return {
        "only_env": next((each.only_env for each in bound.values()), None),
        "_is_simulated_too": all(each._is_simulated_too for each in bound.values()),
    }


def _capabilities(classes: Mapping[str, type[ProcessSystem]]) -> dict[str, Any]:
    """Return the methods that the whole has because a role has them."""
    found: dict[str, Any] = {}
    if any(issubclass(each, KeepsData) for each in classes.values()):
        found["data_dir"] = data_dir
    leading = [role for role, each in classes.items() if issubclass(each, KnowsLeaders)]
    if leading:
        found["leaders"] = lambda self: tuple(
            node for role in leading for node in self.parts[role].leaders()
        )
    if logging := [each for each in classes.values() if each._labrys_has_events()]:
        found["events"] = logging[0].events
    return found


def data_dir(self: Stack, node: str) -> str:
    """A role without one gets a folder that its program does not use."""
    part = self.parts[role_of(node)]
    return part.data_dir(node) if isinstance(part, KeepsData) else f"{self.home(node)}/data"


def _of_node(name: str) -> Callable[..., Any]:
    def call(self: Stack, node: str, *args: Any, **more: Any) -> Any:
        return getattr(self.parts[role_of(node)], name)(node, *args, **more)

    return call


def _has(role: str, node: str) -> bool:
    return role_of(node) == role
