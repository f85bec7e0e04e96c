"""What a fault that waits for an event is told of a simulated program."""

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from labrys.control.sim.kernel.programs.process import GuestProcess


class Observer:
    """Is told at the moment itself, so `process.hold(Hold.EVENT)` stops the program right there."""

    wants_files = True
    """Whether the guest waits before each operation on its data, which costs a turn. Without that
    there is no `will_operate`, and a program that is held may have changed files since."""
    operation_ns = 0
    """How long each of those operations then takes."""
    wants_calls = False
    """Whether the guest reports the places at which a thread could be stalled."""

    def has_sent(self, process: "GuestProcess", target: str, unflushed: list[str]) -> None:
        """It has sent to another machine; see `Unflushed.sent`."""

    def has_written(self, node: str, name: str) -> None:
        """It has written to a file of its data."""

    def has_logged(self, process: "GuestProcess", line: str) -> None:
        """It has written a line to its log."""

    def will_operate(self, process: "GuestProcess", verb: str, name: str) -> None:
        """It is about to change or flush a file of its data."""

    def has_passed(self, process: "GuestProcess", place: int, words: str) -> None:
        """A thread has passed this place for the first time; the event `stall` chooses one."""

    def has_stalled(self, process: "GuestProcess", thread: int, place: int) -> None:
        """A thread waits at a chosen place, for the event `operated`."""
