"""Runs the text of a module on a node, where labrys is not installed."""

import shlex
from pathlib import Path
from types import ModuleType
from typing import Final

from labrys.control.environments.base import Environment, check

_PROVIDE: Final = """\
import sys
sys.modules["{0}.{1}"] = _module = type(sys)({1!r})
sys.modules.setdefault({0!r}, type(sys)({0!r})).{1} = _module
exec({2!r}, vars(_module))
"""


def run_module(
    env: Environment, node: str, module: ModuleType, *words: object, what: str, timeout_s: float
) -> str:
    """Return what it prints with these arguments. Raises ClusterError that `what` failed."""
    command = shlex.join([env.python(node), "-I", "-S", "-", *map(str, words)])
    script = f"# {what}\n{command} <<'END'\n{source_of(module)}END\n"
    return check(node, what, env.run(node, script, timeout_s=timeout_s))


def source_of(module: ModuleType, *imported: ModuleType) -> str:
    """Return its text, preceded by code that provides the modules of labrys that it imports."""
    provided = (
        _PROVIDE.format(*each.__name__.rsplit(".", 1), source_of(each)) for each in imported
    )
    return "".join(provided) + Path(str(module.__file__)).read_text()
