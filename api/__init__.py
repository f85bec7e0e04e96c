"""Run labrys from Python scripts, notebooks and pytest; see docs/pytest.md.

A program under test can call `reached` to report rare states. Each name is imported on first use,
so `import labrys` is cheap.
"""

from importlib import import_module
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from labrys.control.errors import LabrysError
    from labrys.control.report.table.row import Row
    from labrys.control.testing.cluster import Cluster, Judged
    from labrys.control.testing.interactive import cluster, run_test
    from labrys.control.testing.marked import Run
    from labrys.control.testing.recorded import OpError, RecordedClient
    from labrys.control.testing.tables import table
    from labrys.reaching import reached

    __version__: str

_MODULES = {
    "reaching": ("reached",),
    "control.errors": ("LabrysError",),
    "control.report.table.row": ("Row",),
    "control.testing.tables": ("table",),
    "control.testing.cluster": ("Cluster", "Judged"),
    "control.testing.interactive": ("cluster", "run_test"),
    "control.testing.marked": ("Run",),
    "control.testing.recorded": ("OpError", "RecordedClient"),
}
__all__ = [
    "Cluster",
    "Judged",
    "LabrysError",
    "OpError",
    "RecordedClient",
    "Row",
    "Run",
    "__version__",
    "cluster",
    "reached",
    "run_test",
    "table",
]


def __getattr__(name: str) -> Any:
    if name == "__version__":
        return import_module("labrys.node.storage.version").RELEASE
    for module, names in _MODULES.items():
        if name in names:
            return getattr(import_module(f"labrys.{module}"), name)
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
