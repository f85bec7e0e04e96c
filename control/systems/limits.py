"""The options with which a built-in store takes snapshots and trims its logs early.

With its production settings, a store does neither within a short test.
"""

from collections.abc import Mapping
from typing import ClassVar

from labrys.control.errors import UsageError
from labrys.control.systems.process_system import Option, ProcessSystem


class HasLimits(ProcessSystem):
    """A system with such options. Each is a whole number, and 0 keeps the program's default."""

    limits: ClassVar[Mapping[str, tuple[int | None, ...]]]
    """The values that a hunt draws for each of them. Its first seed gets the first value."""

    @classmethod
    def swarm_options(cls, *, with_limits: bool) -> Mapping[str, tuple[Option, ...]]:
        """Return low limits for snapshots and logs."""
        return cls.limits

    @classmethod
    def parse_options(cls, options: Mapping[str, Option]) -> dict[str, Option]:
        """Return all options, checked. Raises UsageError for a wrong one."""
        parsed = super().parse_options(options)
        for name in cls.limits:
            if isinstance(value := parsed.get(name), int) and value < 0:
                raise UsageError(
                    f"--system-option {name}: must be above 0, or 0 for the program's default, "
                    f"not {value}"
                )
        return parsed

    @classmethod
    def has_limit(cls, name: str, env: str, options: Mapping[str, Option]) -> bool:
        """Whether the version that these options select has the setting."""
        return True

    def _lowered(self, forms: Mapping[str, str]) -> list[str]:
        """Return the form of each limit that the test sets, with its value in place of `{}`."""
        values = {name: self.options.get(name) for name in forms}
        return [forms[name].format(value) for name, value in values.items() if value]
