"""A system whose nodes are simulated containers: their volumes are its `data_dir`."""

from collections.abc import Collection
from typing import Any, Final

from labrys.control.base.node_names import role_of
from labrys.control.systems.base import KeepsData
from labrys.control.systems.process_system import ProcessSystem
from labrys.control.systems.roles import stack

VOLUMES: Final = "volumes"
"""The folder in the home of a node that has its volumes."""


def with_volumes(system: type[ProcessSystem], nodes: Collection[str]) -> type[ProcessSystem]:
    """Return a subclass in which exactly the roles of these nodes have a `data_dir`.

    A system with an `image` keeps its own, which is a path in the container.
    """
    roles = {*map(role_of, nodes)}
    if not issubclass(system, stack.Stack):
        return _of_role(system, has_volumes=bool(roles))
    classes = {
        role: _of_role(its, has_volumes=role in roles) for role, its in system.classes.items()
    }
    has_data = any(issubclass(each, KeepsData) for each in classes.values())
    return _derived(system, classes=classes, data_dir=stack.data_dir if has_data else None)


def _of_role(system: type[ProcessSystem], *, has_volumes: bool) -> type[ProcessSystem]:
    if system.image is not None and issubclass(system, KeepsData):
        return system
    return _derived(system, data_dir=volumes_of if has_volumes else None)


def _derived(system: type[ProcessSystem], **facts: Any) -> type[ProcessSystem]:
    if facts["data_dir"] is None:
        lacking = dict.fromkeys(("disk", "power", "corrupt"), "no node has a volume of its own")
        facts["_refused_faults"] = {**system._refused_faults, **lacking}
    facts["_lack_of_data"] = "has no volume of its own"
    facts["_has_client_command"] = system._has_client_command
    derived = type(system.__name__, (system,), facts)
    derived.__module__ = system.__module__  # only now, or these facts would count as the user's
    return derived


def volumes_of(self: ProcessSystem, node: str) -> str:
    """Return the folder with the volumes of a node, as scripts on the node see it."""
    return f"{self.home(node)}/{VOLUMES}"
