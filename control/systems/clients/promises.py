"""Finds the clients with marked methods that belong to a user's file, and makes their workloads.

A client may be defined in the file, or be imported from a module beside it. A `Workload.of` for it
may likewise be in the file, in the client's module, or beside an inherited `client()`.
"""

import inspect
import sys
from collections.abc import Iterable
from typing import Any

from labrys.checkers.promises.objects import place_in_model
from labrys.checkers.promises.promise import Kind, PromiseError
from labrys.control.systems.process_system import ProcessSystem
from labrys.workloads.promises.marks import marks_of
from labrys.workloads.promises.mistakes import check_model
from labrys.workloads.promises.workload import PromiseWorkload, workload_of


def workloads_in(
    names: dict[str, Any], systems: Iterable[type[ProcessSystem]]
) -> list[PromiseWorkload]:
    """Return the workloads of the marked clients among these names. Raises PromiseError."""
    scopes = [names]
    used: list[type] = []
    for system in systems:
        for mark in marks_of(system).values():
            raise PromiseError(
                f"{mark.method.name}: decorators such as @operation belong on the class that "
                "client() returns, not on the system",
                mark.method.where,
            )
        used += clients_of(system)
        scopes.append(getattr(inspect.unwrap(system.client), "__globals__", {}))
    marked = [*dict.fromkeys([*used, *filter(_is_marked, names.values())])]
    bases = {base for client in marked for base in client.__mro__[1:]} - {*used}
    found: list[PromiseWorkload] = []
    for client in marked:
        modules = (sys.modules.get(base.__module__) for base in client.__mro__ if marks_of(base))
        places = [*scopes, *(vars(module) for module in modules if module is not None)]
        stated = next(filter(None, (_stated(client, scope) for scope in places)), None)
        if stated is None and client not in bases:
            _assert_no_model_is_forgotten(client, places)
            stated = [workload_of(client)]
        found += stated or ()
    return found


def clients_of(system: type[ProcessSystem]) -> list[type]:
    """Return the marked classes that the method `client` of a system names."""
    found: list[Any] = []
    for base in system.__mro__:
        if not inspect.isfunction(function := vars(base).get("client")):
            continue
        function = inspect.unwrap(function)
        words = function.__code__.co_names
        named = [function.__globals__.get(word) for word in words]
        owners = [system, *filter(inspect.ismodule, named)]
        found += named
        found += [inspect.getattr_static(each, word, None) for each in owners for word in words]
        if "super" not in words:
            break
    return [*dict.fromkeys(filter(_is_marked, found))]


def _is_marked(value: Any) -> bool:
    is_class = isinstance(value, type) and not issubclass(value, ProcessSystem)
    return is_class and bool(marks_of(value))


def _stated(client: type, scope: dict[str, Any]) -> list[PromiseWorkload]:
    """Return the workloads for a client, or for a base class from which it has all its marks."""
    workloads = [each for each in scope.values() if isinstance(each, PromiseWorkload)]
    own = [each for each in workloads if each.marked is client]
    return own or [each for each in workloads if each.marks == marks_of(client)]


def _assert_no_model_is_forgotten(client: type, scopes: Iterable[dict[str, Any]]) -> None:
    """A model that is not used would leave a run valid without its checks."""
    marks = marks_of(client)
    modelled = [name for name, mark in marks.items() if mark.method.kind is Kind.OPERATION]
    modelled = modelled or [name for name, mark in marks.items() if mark.method.kind is Kind.QUERY]
    values = (each for scope in (vars(client), *scopes) for each in scope.values())
    for each in values if modelled else ():
        if not isinstance(each, type) or marks_of(each) or each in client.__mro__:
            continue
        if each.__module__.partition(".")[0] in sys.stdlib_module_names:  # such as `Path.touch`
            continue
        if not all(inspect.isfunction(getattr(each, name, None)) for name in modelled):
            continue
        try:
            check_model(each, marks)
        except PromiseError:
            continue
        raise PromiseError(
            f"{each.__name__} looks like a model of {client.__name__}, but no workload uses it; "
            f"add this line to the file: WORKLOAD = Workload.of({client.__name__}, "
            f"model={each.__name__})",
            place_in_model(each),
        )
