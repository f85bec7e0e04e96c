"""What `labrys.control.run.cores` had."""

from labrys.control.judging.cores import T, apart, spread

__all__ = ["T", "apart", "spread"]
