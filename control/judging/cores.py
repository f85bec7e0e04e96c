"""Uses all cores for one check; see `labrys.control.forking`."""

from labrys.control.forking import apart, spread

__all__ = ["apart", "spread"]
