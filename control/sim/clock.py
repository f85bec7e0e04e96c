"""The clocks of a simulated machine: each has its own offset and a slightly different rate."""

import random
from collections.abc import Callable, Mapping
from typing import Final

from labrys.control.sim.simulator import MS_NS, SECOND_NS, World

EPOCH_MS: Final = 946_684_800_000
"""The time of day at which a simulation begins, unless its test names a date: the year 2000. Logs
for people show the real time of the run instead."""
RATE_PPM: Final = 50
"""How much faster or slower than true time the clocks of machines run, at most."""
EVEN: Final = 0.14
"""Clocks whose rates are at most this part off are even: then one runs at most a third faster than
another, which leases tolerate."""
WALL_OFF_NS: Final = 20 * MS_NS
"""How far the wall clocks are off, at most."""


class Clock:
    """A machine's clocks. `set` changes them, as the clock faults do."""

    def __init__(self, world: World, rng: random.Random) -> None:
        self._world = world
        self._true_rate = self.rate = 1.0 + rng.uniform(-RATE_PPM, RATE_PPM) / 1e6
        """How many seconds the monotonic clock counts per second."""
        self._booted_ns = self._mono_ns = rng.randrange(SECOND_NS, 10**6 * SECOND_NS)
        self._wall_off_ns = rng.randrange(-WALL_OFF_NS, WALL_OFF_NS)
        self.set_at_ns = 0
        """When a fault last changed the clocks."""
        self._wrong: Mapping[str, float] = {}
        self.is_even = True
        """Whether its monotonic clock never skipped, and its rate was never off by more than
        `EVEN`."""
        self._on_jump: Callable[[], None] | None = None
        self._settings = 0
        """How often a watcher or a fault was set; a strobe from before that is not reported."""

    def now_ns(self) -> int:
        """Return the time since the machine was booted."""
        return self._mono_ns + int((self._world.now_ns - self.set_at_ns) * self.rate)

    def now_ms(self) -> int:
        """Return the same in milliseconds."""
        return (self._mono_ns + int((self._world.now_ns - self.set_at_ns) * self.rate)) // MS_NS

    def now_s(self) -> float:
        """Return the same in seconds."""
        return self.now_ns() / SECOND_NS

    def wall_ms(self) -> int:
        """Return the wall clock: the time since 1970."""
        now_ns = int(self._world.now_ns * self._true_rate) + self._wall_off_ns
        if self._wrong:
            now_ns += self.wall_ahead_ns()
        return (self._world.date_ms or EPOCH_MS) + now_ns // MS_NS

    def monotonic_ahead_ns(self) -> int:
        """Return how far faults have put the monotonic clock ahead."""
        return self.now_ns() - self._booted_ns - int(self._world.now_ns * self._true_rate)

    def wall_ahead_ns(self) -> int:
        """Return how far a fault has put the wall clock ahead."""
        wrong, passed_ns = self._wrong, self._world.now_ns - self.set_at_ns
        ahead_ns = int(wrong.get("wall_ns", 0) + passed_ns * wrong.get("wall_drift", 0.0))
        half_ns = wrong.get("strobe_half_ns", 0)
        if half_ns and passed_ns // half_ns % 2:
            ahead_ns += int(wrong["strobe_ns"])
        return ahead_ns

    def set(self, wrong: Mapping[str, float]) -> None:
        """Change the clocks from now on; what `wrong` does not name is reset.

        The names are those of `nemesis.clocks.clock_page`. As there, the monotonic clock
        never steps back.
        """
        self._mono_ns = self.now_ns() + int(wrong.get("skip_ns", 0))
        self.set_at_ns = self._world.now_ns
        self.rate = self._true_rate * (1.0 + wrong.get("mono_drift", 0.0))
        self._wrong = dict(wrong)
        if wrong.get("skip_ns") or abs(wrong.get("mono_drift", 0.0)) > EVEN:
            self.is_even = False
        self._settings += 1
        self._report_jump(self._settings)

    def skip(self, length_ns: int) -> None:
        """Let time pass on both clocks. That is not an error of the clock, so no undo resets it."""
        self._mono_ns += length_ns
        self._booted_ns += length_ns
        self._wall_off_ns += length_ns

    def watch(self, on_jump: Callable[[], None]) -> None:
        """Call a function whenever the wall clock may have jumped, in place of the earlier one."""
        self._on_jump = on_jump
        self._settings += 1
        self._await_strobe()

    def _report_jump(self, settings: int) -> None:
        if self._on_jump is not None and settings == self._settings:
            self._on_jump()
            self._await_strobe()

    def _await_strobe(self) -> None:
        if half_ns := int(self._wrong.get("strobe_half_ns", 0)):
            now_ns = self._world.now_ns
            due_ns = now_ns + half_ns - (now_ns - self.set_at_ns) % half_ns
            self._world.call_at(due_ns, self._report_jump, self._settings)
