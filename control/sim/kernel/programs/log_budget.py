"""How much a simulated program may log before that is a flood, which ends the run.

A program that logs all that it does must pass, however busy it is. So each message that it sends or
receives raises its budget, and only one that logs on and on without doing anything uses it up.
"""

from typing import Final

from labrys.control.sim.simulator import SECOND_NS

_AT_FIRST_BYTES: Final = 10_000_000
_PER_SECOND_BYTES: Final = 100_000
_PER_MESSAGE_BYTES: Final = 10_000
_PER_MESSAGE_BYTE: Final = 10
_LINE_BYTES: Final = 100
"""What a line counts besides its text: the time that labrys spends on it is mostly the same."""


class LogBudget:
    """The budget of one node, over all of its lives."""

    def __init__(self) -> None:
        self._left_bytes = _AT_FIRST_BYTES
        self.lines = 0

    def add_message(self, *parts: object) -> None:
        """Allow for a message, of which some part is the data."""
        size_bytes = sum(len(part) for part in parts if type(part) is bytes)
        self._left_bytes += _PER_MESSAGE_BYTES + _PER_MESSAGE_BYTE * size_bytes

    def admits(self, line: str, now_ns: int) -> bool:
        """Count a line, and return whether it is within the budget."""
        self.lines += 1
        self._left_bytes -= _LINE_BYTES + len(line)
        return self._left_bytes + _PER_SECOND_BYTES * now_ns // SECOND_NS >= 0
