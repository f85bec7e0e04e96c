"""Tells the start commands of Python programs from all others."""

import sys
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from labrys.control.systems.process_system import ProcessSystem
from labrys.control.systems.roles.stack import parts_of


class PythonCall(NamedTuple):
    """A start of the Python that runs labrys."""

    args: list[str]
    environ: dict[str, str]
    """What `env` sets before it."""


def python_call(argv: Sequence[str]) -> PythonCall | None:
    """Return the parts of a command that starts Python; None for any other."""
    words, environ = list(argv), {}
    if words[:1] == ["env"]:
        del words[0]
    while words and "=" in words[0]:
        name, _, environ[name] = words.pop(0).partition("=")
    is_python = bool(words) and words[0] in (sys.executable, "python3", "python")
    return PythonCall(words[1:], environ) if is_python else None


def starts_python(system: type[ProcessSystem], options: Mapping[str, Any]) -> bool:
    """Whether the nodes of a system are Python programs, as far as it can say without nodes."""
    nowhere: Any = _Nowhere()
    try:
        return python_call(system(nowhere, options=options).start_command("n1")) is not None
    except Exception:  # its command needs more; if that is a mistake, the run reports it
        return False


def starts_only_python(
    system: type[ProcessSystem], options: Mapping[str, Any], nodes: Sequence[str]
) -> bool:
    """Return the same for a system that may have roles, and has these nodes."""
    nowhere: Any = _Nowhere()
    nowhere.nodes = tuple(nodes)
    try:
        parts = parts_of(system(nowhere, options=options))
        return all(python_call(part.start_command(part.nodes[0])) is not None for part in parts)
    except Exception:  # as above
        return False


class _Nowhere:
    """An environment that has only names."""

    name = "sim"
    nodes = ("n1", "n2", "n3")

    def address(self, node: str) -> str:
        return ""

    def home(self, node: str) -> str:
        return node

    log_dir = home

    def python(self, node: str) -> str:
        return sys.executable
