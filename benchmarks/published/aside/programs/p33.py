"""An etcd cluster with authentication, whose users and roles are managed by a periodic job."""

import shlex
from pathlib import Path
from typing import Any

from labrys.control.systems.builtin import etcd
from labrys.control.systems.health import write_problem
from labrys.system import Access, IndefiniteError, UnavailableError


class SecuredEtcd(etcd.Etcd):
    # The client for watches sends no token.
    offers = etcd.Etcd.offers - {"watch"}

    def command(self, node: str) -> list[str]:
        # At the default cost, hashing passwords would take most of a test's CPU time.
        server = [*super().command(node), "--bcrypt-cost", "4"]
        if node != self.nodes[0]:
            return server
        script = str(Path(__file__).with_name("p33_service.py"))
        job = shlex.join([self.python(node), script, self.address(node)])
        return ["/bin/sh", "-c", f"{job} & exec {shlex.join(server)}"]

    def client(self, node: str, access: Access) -> "Client":
        return Client(self.url(node), access.timeout_s, access.consistency)

    def health(self, node: str) -> str | None:
        def write(client: Client) -> None:
            client.open()
            client.put("labrys-health", node)

        return write_problem(self.client(node, Access(1.0)), write)

    def _state(self, node: str) -> dict[str, Any] | None:
        # The hashes of the databases always differ, because each member salts the passwords itself.
        if (status := self._status(node)) is None:
            return None
        revision = int(status["header"]["revision"])
        return {
            "applied": int(status["raftAppliedIndex"]),
            "state_hash": f"revision {revision}",
            "revision": revision,
            "version": status["version"],
        }


class Client(etcd.EtcdClient):
    def open(self) -> None:
        login = {"name": "app", "password": "app"}
        try:
            response = self.call("POST", "/v3/auth/authenticate", login)
        except IndefiniteError as error:
            raise UnavailableError("no-login", str(error)) from error
        self.keep_login({"Authorization": response["token"]})
