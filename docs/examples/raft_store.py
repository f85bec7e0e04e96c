"""A cluster of the Raft store in bin/, which has the flags and the API of etcd."""

import json
import math
from base64 import b64decode, b64encode
from contextlib import closing
from pathlib import Path
from typing import ClassVar

from labrys.system import Fault, JsonClient, ProcessSystem


class RaftStore(ProcessSystem):
    port = 2379
    offers = frozenset({"get", "put"})
    keeps_data_s = math.inf
    progress_within_s = 20  # a healthy majority has to serve within this time
    option_defaults: ClassVar = {"snapshot-count": 100_000}

    @classmethod
    def swarm_options(cls, *, with_limits):  # a short test would never reach the default
        return {"snapshot-count": (10, 100)}

    def command(self, node):  # every node is told all the members, and so they bootstrap
        peers = {name: f"http://{self.address(name)}:2380" for name in self.nodes}
        flags = {
            "name": node,
            "data-dir": self.data_dir(node),
            "initial-cluster": ",".join(f"{name}={url}" for name, url in peers.items()),
            "listen-peer-urls": peers[node],
            "initial-advertise-peer-urls": peers[node],
            "listen-client-urls": f"http://{self.address(node)}:{self.port}",
            "advertise-client-urls": f"http://{self.address(node)}:{self.port}",
            "snapshot-count": self.options["snapshot-count"],
        }
        program = Path(__file__).parent / "bin" / "store"
        return [str(program), *(f"--{flag}={value}" for flag, value in flags.items())]

    def data_dir(self, node):
        return f"{self.home(node)}/data"

    def poll_raft_status(self, node):  # an exception means that the node does not respond
        with closing(JsonClient(self.url(node), 0.5)) as api:
            status = api.call("POST", "/v3/maintenance/status", {})
        leads = status.get("leader") == status["header"]["member_id"]
        return {"role": "leader" if leads else "follower", "applied": status["raftAppliedIndex"]}

    def health(self, node):  # the test begins once there is a leader
        return None if self.leaders() else "no leader"

    def client(self, node, access):
        return Client(self.url(node), access.timeout_s)


class Client(JsonClient):
    def get(self, key):
        pairs = self.call("POST", "/v3/kv/range", {"key": encoded(key)}).get("kvs")
        return json.loads(b64decode(pairs[0]["value"])) if pairs else None

    def put(self, key, value):
        self.call("POST", "/v3/kv/put", {"key": encoded(key), "value": encoded(json.dumps(value))})


class Defragment(Fault):  # a maintenance command
    def apply(self, node):
        with self.client(node) as client:
            client.call("POST", "/v3/maintenance/defragment", {})


def encoded(text):
    return b64encode(text.encode()).decode()
