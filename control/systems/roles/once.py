"""The system of a role that runs once during the set-up, such as a migration."""

from collections.abc import Callable
from typing import Final

from labrys.control.environments.process import State
from labrys.control.environments.supervisor import supervisor_of
from labrys.control.errors import ClusterError
from labrys.control.systems.process_system import ProcessSystem

_ENDS_WITHIN_S: Final = 300.0
_POLL_S: Final = 0.1


class Once(ProcessSystem):
    """After its program has succeeded, its nodes count as running, so that nothing starts them."""

    harmless_exit_codes = (0,)
    __has_finished = False

    def start(self, node: str) -> None:
        """Start the program, but only the first time."""
        if not self._labrys_starts[node]:
            super().start(node)

    def state(self, node: str) -> State:
        return State.RUNNING if self.__has_finished else super().state(node)

    def health(self, node: str) -> str | None:
        """There is nothing to ask."""
        return None

    def await_healthy(self, timeout_s: float, *, give_up: Callable[[], bool]) -> bool:
        """Wait until the program has ended. Raises ClusterError unless it succeeds in time."""
        within_s = max(_ENDS_WITHIN_S, self.healthy_within_s)
        until_s = self.monotonic_s() + within_s
        for node in () if self.__has_finished else self.nodes:
            while self.state(node) is not State.DEAD:
                if give_up():
                    return False
                if self.monotonic_s() >= until_s:
                    raise ClusterError(
                        f"{node}: the role has once=True, but its program is still running after "
                        f"{within_s:g} s; if it is a server, remove `once`{self._told_logs([node])}"
                    )
                self.sleep(_POLL_S)
            if (code := supervisor_of(self.env, self.process_name).exit_code(node)) != 0:
                raise ClusterError(
                    f"{node}: the role has once=True, so its program must exit with code 0, but it "
                    f"exited with {code}{self._told_logs([node])}"
                )
        self.__has_finished = True
        return True
