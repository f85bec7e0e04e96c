"""An etcd cluster, with the start command and the client that labrys has for etcd."""

from labrys.control.systems.builtin import etcd


class EtcdCluster(etcd.Etcd):
    def command(self, node: str) -> list[str]:
        # With the default of 100,000 entries, a short test would never take a snapshot.
        return [*super().command(node), "--snapshot-count", "200"]
