"""What `labrys.control.run.cores` had."""

from typing import TypeVar

from labrys.control.forking import apart, spread

__all__ = ["T", "apart", "spread"]

T = TypeVar("T")
