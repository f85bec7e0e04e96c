"""The Raft key-value store on simulated machines."""

from collections.abc import Callable, Mapping
from typing import Any

import requests

from labrys.control.environments.process import State
from labrys.control.sim.raftkv.environment import SimEnvironment
from labrys.control.sim.simulator import SECOND_NS
from labrys.control.systems.builtin.raftkv import RaftKv
from labrys.control.systems.process_system import TOLD_LINES, Access
from labrys.node import cli
from labrys.workloads.http_store import KvClient


class SimRaftKv(RaftKv):
    """Like `RaftKv`, but in virtual time and without signals to processes."""

    def __init__(
        self,
        env: SimEnvironment,
        session: Callable[[], requests.Session],
        *,
        seed: int,
        bug: str | None = None,
        options: Mapping[str, Any] | None = None,
    ) -> None:
        """`session` creates HTTP sessions to the simulated machines."""
        super().__init__(env, seed=seed, bug=bug, options=options)
        self._sim = env
        self._make_session = session
        self._session = session()

    def install(self, node: str) -> None:
        """Nothing to install."""

    def client(self, node: str, access: Access, **how: Any) -> KvClient:
        """See `RaftKv`."""
        if access.has_session:
            how["sleep"] = self.sleep
        how |= {"session": self._make_session, "clock": self.monotonic_s}
        return super().client(node, access, **how)

    def start(self, node: str) -> None:
        """See `RaftKv`."""
        self._sim.awake(node).start(cli.parse(self.node_flags(node)))

    def kill(self, node: str) -> None:
        """See `RaftKv`."""
        self._sim.awake(node).kill()

    def pause(self, node: str) -> None:
        """See `RaftKv`."""
        self._sim.awake(node).pause()

    def resume(self, node: str) -> None:
        """See `RaftKv`."""
        self._sim.awake(node).resume()

    def state(self, node: str) -> State:
        """See `RaftKv`."""
        return self._sim.machines[node].state

    def _empty(self, node: str) -> int:
        return self._sim.awake(node).lose_data()

    def _note_end(self, node: str) -> None:
        """Nothing to do: only a simulated process that ended leaves a traceback."""

    def log_tail(self, node: str, lines: int) -> tuple[str, ...]:
        """See `ProcessSystem`; without the wall clock times."""
        return tuple(text for _, text in self._sim.machines[node].log[-lines:])

    def log_end(self, node: str) -> int:
        """See `RaftKv`; here it counts lines."""
        return len(self._sim.machines[node].log)

    def log_since(self, node: str, end: int) -> tuple[str, ...]:
        """See `RaftKv`; without the wall clock times."""
        lines = self._sim.machines[node].log[end : end + TOLD_LINES]
        return tuple(text for _, text in lines)

    def monotonic_s(self) -> float:
        """See `RaftKv`."""
        return self._sim.world.now_ns / SECOND_NS

    def sleep(self, seconds: float) -> None:
        """See `RaftKv`."""
        self._sim.world.sleep(seconds)

    def session(self) -> requests.Session:
        """See `RaftKv`. Always the same one: to create one takes longer than to use it."""
        return self._session
