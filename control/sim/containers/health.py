"""The health check of a simulated container. It runs at Docker's times, until it has passed."""

from typing import Final

from labrys.control.sim.kernel.programs.process import GuestProcess
from labrys.control.sim.simulator import World
from labrys.control.spec.compose.service import HealthCheck

_NO_MORE_CHECKS: Final = -1
_OUTPUT_BYTES_MAX: Final = 4096


class Health:
    """What the checks of one container have shown."""

    def __init__(self, world: World, check: HealthCheck) -> None:
        self.has_passed = False
        self.output = b""
        """What the last check has printed."""
        self._world = world
        self._check = check
        self._failures = 0
        self._start_period_ends_ns = 0

    @property
    def is_unhealthy(self) -> bool:
        """Whether it has used up its retries."""
        return not self.has_passed and self._failures >= self._check.retries

    def begin(self, process: GuestProcess) -> None:
        """Plan the first check after a start."""
        self._failures = 0
        self._start_period_ends_ns = self._world.now_ns + self._check.start_period_ns
        self._plan(process)

    def take_output(self, data: bytes) -> None:
        """Keep the end of what a check prints."""
        self.output = (self.output + data)[-_OUTPUT_BYTES_MAX:]

    def take_exit_code(self, process: GuestProcess, code: int) -> None:
        """Handle the end of a check."""
        self.has_passed = code == 0
        if self.has_passed:
            process.add_event("check", _NO_MORE_CHECKS)
        else:
            self._failures += not self._is_starting
            self._plan(process)

    @property
    def _is_starting(self) -> bool:
        return self._world.now_ns < self._start_period_ends_ns

    def _plan(self, process: GuestProcess) -> None:
        wait_ns = self._check.start_interval_ns if self._is_starting else self._check.interval_ns
        self._world.call_at(self._world.now_ns + wait_ns, self._run, process)

    def _run(self, process: GuestProcess) -> None:
        if process.is_alive:
            self.output = b""
            process.add_event("check", self._check.timeout_ns)
