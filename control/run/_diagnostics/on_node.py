"""Runs the text of a module on a node, where labrys is not installed."""

import shlex
from pathlib import Path
from types import ModuleType

from labrys.control.environments.base import Environment, check


def run_module(
    env: Environment, node: str, module: ModuleType, *words: object, what: str, timeout_s: float
) -> str:
    """Return what it prints with these arguments. Raises ClusterError that `what` failed."""
    command = shlex.join([env.python(node), "-I", "-S", "-", *map(str, words)])
    script = f"# {what}\n{command} <<'END'\n{source_of(module)}END\n"
    return check(node, what, env.run(node, script, timeout_s=timeout_s))


def source_of(module: ModuleType) -> str:
    """Return its text."""
    return Path(str(module.__file__)).read_text()
