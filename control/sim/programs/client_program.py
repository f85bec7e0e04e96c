"""The program on the machine of the clients: the user's system and its clients.

It runs like the program of a node, on simulated sockets and clocks, and does what labrys asks for:
it calls one of the functions here, each time in a thread of its own.
"""

import _thread
import itertools
import os
import pickle
import sys
from collections.abc import Mapping, Sequence
from functools import partial
from queue import Queue
from typing import Any, Final, cast

from labrys.control.base.own_errors.origin import described, is_own_error
from labrys.control.errors import ClusterError, InternalError, LabrysError, UsageError
from labrys.control.sim.programs.calls import answer, serve
from labrys.control.sim.programs.from_host import import_from_sources, read_on_demand
from labrys.control.systems.clients.marked import as_called
from labrys.control.systems.clients.operation import operation
from labrys.control.systems.clients.relayed import RETURNED, described_error
from labrys.control.systems.install import cached_folder
from labrys.control.systems.process_system import Access, ProcessSystem
from labrys.control.systems.registry import faults_in_file_of, find_system
from labrys.control.systems.roles.stack import Stack, as_written, parts_of
from labrys.control.systems.user_code.file_names import is_file
from labrys.control.systems.user_code.own_fault import Fault
from labrys.workloads.client import UnavailableError

_name: str
_system: ProcessSystem
_faults: dict[str, Fault] = {}
_clients: list[tuple[Any, Access]] = []
_calls = itertools.count(-1, -1)
_results: "dict[int, Queue[Any]]" = {}
"""By the number of a call of labrys that waits."""
_serving: dict[int, str] = {}
"""By thread: the function that labrys has called. Threads of the user's own are missing."""
_LIMITED_FOR_FAULTS: Final = ("env.run", "env.upload", "pid")
_ON_MACHINES: Final = (
    "start",
    "stop",
    "kill",
    "pause",
    "resume",
    "state",
    "pid",
    "log_tail",
    "log_end",
    "log_since",
)
"""The methods of a system that only labrys can carry out."""


class _Place:
    """What a system asks of its environment when it talks to nodes."""

    def __init__(
        self, name: str, hosts: Mapping[str, str], homes: Mapping[str, str], ports: Any
    ) -> None:
        self.name = name
        self.client_ports = ports
        self.nodes = tuple(homes)
        self.address = hosts.__getitem__
        self.home = homes.__getitem__
        self.run = partial(_call_labrys, "env.run")
        self.log_dir = partial(_call_labrys, "env.log_dir")
        self.flush_files = partial(_call_labrys, "env.flush_files")
        self.upload = partial(_call_labrys, "env.upload")

    def python(self, node: str) -> str:
        return sys.executable


def set_up(
    name: str,
    hosts: Any,
    homes: Any,
    settings: Mapping[str, Any],
    env_name: str = "sim",
    ports: Any = None,
    variables: bytes = b"",
) -> None:
    """Load the user's file and make the system. `variables` is the table of `_from_host`."""
    global _name, _system
    _name, ProcessSystem._is_in_simulation = name, True
    env: Any = _Place(env_name, hosts, homes, ports or {})
    if is_file(name):
        read_on_demand(variables, partial(_call_labrys, "env._variables"))
        cached_folder.of_host = partial(_call_labrys, "env._package_cache")
        # Our neighbours would hide those of the user's file, such as a system.py.
        sys.path[:] = [folder for folder in sys.path if folder != os.path.dirname(__file__)]
        import_from_sources(name.rpartition("/")[0])
    _system = find_system(name)(env, **settings)
    if not sys.modules.keys().isdisjoint(("psycopg", "psycopg2")):
        for variable in ("PGDATABASE", "PGPASSWORD", "PGUSER"):
            os.getenv(variable)  # libpq reads it in C, where labrys would not notice
    for system in (_system, *parts_of(_system)):
        vars(system).update({method: partial(_call_labrys, method) for method in _ON_MACHINES})


def call_system(method: str, *args: Any, **more: Any) -> Any:
    """Call a method of the system."""
    return getattr(_system, method)(*args, **more)


def _call_role(role: str, method: str, *args: Any, **more: Any) -> Any:
    return getattr(cast(Stack, _system).parts[role], method)(*args, **more)


def _call_fault(kind: str, method: str, node: str) -> Any:
    """Call a method of a fault in the user's file."""
    if kind not in _faults:
        _faults[kind] = faults_in_file_of(_name)[kind](as_written(_system))
    return getattr(_faults[kind], method)(node)


def _set_damaged(nodes: Sequence[str]) -> None:
    _system.damaged.update(nodes)  # in place, since roles share it


def make_client(node: str, access: Access) -> tuple[int, Sequence[str], bool, str]:
    """Return a new client's number, its methods, whether it has `answered_by`, and its class."""
    own = _system.client(node, access)
    made = as_called(own, access)
    _clients.append((made, access))
    names = [name for name in dir(made) if not name.startswith("_")]
    methods = [name for name in names if callable(getattr(made, name))]
    return len(_clients) - 1, methods, "answered_by" in names, type(own).__name__


def _answered_by(number: int) -> Any:
    return _clients[number][0].answered_by


def _call_client(number: int, method: str, args: Sequence[Any], more: Mapping[str, Any]) -> Any:
    client, access = _clients[number]
    access.begin()
    with operation.running():
        return getattr(client, method)(*args, **more)


def _call_labrys(name: str, *args: Any, **more: Any) -> Any:
    """Call a method of the system in labrys. Returns its result, or raises its error."""
    is_fault = _serving.get(_thread.get_ident()) == _call_fault.__name__
    if is_fault and name in _LIMITED_FOR_FAULTS:
        name, args = "env._serve_fault", (name.removeprefix("env."), *args)
    call = next(_calls)
    waiting = _results[call] = Queue()
    answer(call, pickle.dumps((name, args, more)))
    result = waiting.get()
    if isinstance(result, LabrysError):
        raise result
    return result


def _take_result(call: int, result: Any) -> None:
    _results.pop(call).put(result)


def _take_call(call: int, asked: bytes) -> None:
    _thread.start_new_thread(_answer, (call, asked))


def _answer(call: int, asked: bytes) -> None:
    try:
        name, args, more = pickle.loads(asked)
        _serving[_thread.get_ident()] = name
        told = pickle.dumps((RETURNED, globals()[name](*args, **more)))
    except BaseException as error:
        try:
            told = pickle.dumps(_outcome_of(error))
        except Exception as own_error:  # without an answer, the call would look like a timeout
            told = pickle.dumps(("raised", InternalError(described(own_error))))
    _serving.pop(_thread.get_ident(), None)
    answer(call, told)


def _outcome_of(error: BaseException) -> tuple[Any, ...]:
    """Return the answer to a call that raised this error; see `ClientMachine.call`."""
    if is_own_error(error):
        return "raised", InternalError(described(error))
    if isinstance(error, UnavailableError) and _system._has_client_command():
        return "raised", error  # with `reconnects`, or its process would not be kept
    if type(error) in (ClusterError, UsageError):
        return "raised", type(error)(described_error(error)[1])
    return described_error(error)


serve(_take_call)
