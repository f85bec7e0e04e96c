"""The settings of a node, as its command line describes them."""

from collections.abc import Mapping
from pathlib import Path

import msgspec

from labrys.node.limits import Limits
from labrys.node.parts import Parts
from labrys.node.raft.config import Config
from labrys.node.raft.configuration import Configuration
from labrys.node.raft.messages import NodeId
from labrys.node.runtime import Address
from labrys.node.status import shown
from labrys.node.storage.durable_log import CLUSTER, SEGMENT_BYTES
from labrys.node.storage.snapshotter import Thresholds


class Settings(msgspec.Struct, frozen=True):
    """Everything that the command line determines."""

    config: Config
    peers: Mapping[NodeId, Address]
    """Where each first member listens for peers, this node among them; none when it joins."""
    listen: Address
    http: Address
    data: Path
    request_timeout_ms: int
    cluster: str = CLUSTER
    thresholds: Thresholds = Thresholds()
    segment_bytes: int = SEGMENT_BYTES
    """A new log file is started after this size."""
    seed: int | None = None
    parts: Parts = Parts()
    limits: Limits = Limits()

    @property
    def initial(self) -> Configuration:
        """The configuration when neither log nor snapshot has one."""
        addresses = {node: shown(address) for node, address in self.peers.items()}
        return Configuration(voters=tuple(self.peers), addresses=addresses)

    @property
    def own_seed(self) -> str | None:
        """Nodes that drew the same timeouts would split their votes again and again."""
        return None if self.seed is None else f"{self.seed}/{self.config.id}"
