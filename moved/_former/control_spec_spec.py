"""What `labrys.control.spec.spec` had."""

from labrys.control.spec.spec import Spec


def assert_simulated(spec: Spec) -> None:
    """Raise nothing: every system can be simulated."""
