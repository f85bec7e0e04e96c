"""The Raft key-value store on simulated machines."""

from collections.abc import Callable, Mapping
from typing import Any

import requests

from labrys.control.sim.raftkv.environment import SimEnvironment
from labrys.control.systems.builtin.raftkv import RaftKv
from labrys.control.systems.process_system import Access
from labrys.workloads.network.http_store import KvClient


class SimRaftKv(RaftKv):
    """`RaftKv` with simulated HTTP and disks."""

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
        if access.has_session:
            how["sleep"] = self.sleep
        how |= {"session": self._make_session, "clock": self.monotonic_s}
        return super().client(node, access, **how)

    def _empty(self, node: str) -> int:
        return self._sim.awake(node).lose_data()

    def session(self) -> requests.Session:
        """See `RaftKv`. Always the same one: to create one takes longer than to use it."""
        return self._session
