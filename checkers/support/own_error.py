"""How a history records an exception in labrys's own code."""

from typing import Final

OWN_ERROR: Final = "labrys-error"
"""The error code of an operation whose outcome was lost to such an exception."""
