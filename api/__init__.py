"""Run labrys from Python scripts and notebooks; see docs/pytest.md.

A program under test can call `reached` to report rare states. The functions are imported on first
use, so `import labrys` is cheap.
"""

from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from labrys.control.testing.interactive import cluster, run_test
    from labrys.node.storage.version import RELEASE as __version__
    from labrys.reaching import reached

__all__ = ["__version__", "cluster", "reached", "run_test"]


def __getattr__(name: str) -> Any:
    if name == "__version__":
        from labrys.node.storage.version import RELEASE

        return RELEASE
    if name == "reached":
        from labrys.reaching import reached

        return reached
    if name in __all__:
        from labrys.control.testing import interactive

        return getattr(interactive, name)
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
