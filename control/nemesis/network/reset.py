"""Resets: TCP connections between nodes break while the network works.

`ss -K` makes the kernel abort a connection at both ends. Peers reconnect at once; messages in
flight are lost, and the sender cannot know whether they arrived. There is nothing to undo.
"""

import re
import shlex
from typing import Any, Final

from labrys.control.environments.base import check, on_nodes, rule_addresses
from labrys.control.errors import MachineError
from labrys.control.nemesis.aimed import AimedFault
from labrys.control.nemesis.package import Outcome, Planned, each

# Tries it on a connection of the node to itself.
_TRY: Final = """\
import socket, subprocess
server = socket.create_server(("127.0.0.1", 0))
client = socket.create_connection(server.getsockname())
port = client.getsockname()[1]
abort = ["ss", "-K", "-t", "src", f"127.0.0.1:{port}"]
done = subprocess.run(abort, capture_output=True, text=True)
if done.returncode != 0:
    raise SystemExit(done.stderr)
client.settimeout(1)
try:
    client.recv(1)
    raise SystemExit("the connection was closed cleanly, not reset")
except ConnectionError:
    pass
except TimeoutError:
    raise SystemExit("ss -K had no effect: the kernel lacks CONFIG_INET_DIAG_DESTROY")
"""


class Reset(AimedFault):
    """Aborts all connections between the targets and their peers; clients stay connected."""

    kind = "reset"
    start_f = "reset"
    stop_f = "reconnect"
    undo_order = 0
    shade = "#d9a7c7"
    mechanism = "ss -K aborts TCP connections"
    evidence = "the connections that ss aborted"
    cure_word = "nothing: peers reconnect"
    nodes_min = 2

    def apply(self, planned: Planned) -> Outcome:
        """Abort the connections of the targets; `ss` lists those that it aborted."""
        died, errors = each(planned.targets, self._abort)
        observed: dict[str, Any] = {node: {"connections": by} for node, by in died.items() if by}
        return Outcome(
            done={node: f"lost {sum(by.values())} connections" for node, by in died.items()},
            observed=observed,
            bit=bool(observed),
            errors=errors,
        )

    def undo(self) -> Outcome:
        """Nothing to undo: the nodes can reconnect."""
        return Outcome()

    def set_up(self) -> None:
        """Check that connections can be aborted. Raises MachineError if not."""

        def attempt(node: str) -> None:
            script = f"{self.env.python(node)} -c {shlex.quote(_TRY)}"
            output = self.env.run(node, script)
            if output.code != 0:
                said = (output.err.strip() or output.out.strip()).splitlines()[-1:]
                raise MachineError(
                    f"{node}: cannot abort connections: {''.join(said)}. This fault needs `ss` "
                    "(iproute2), the capability NET_ADMIN and a kernel with "
                    "CONFIG_INET_DIAG_DESTROY"
                )

        on_nodes(self.env.nodes, attempt)

    def tear_down(self) -> None:
        """Nothing to clean up."""

    def _abort(self, node: str) -> dict[str, int]:
        """Abort the connections of one node; return their number by peer."""
        env = self.env
        peers = {address: peer for peer, address in rule_addresses(env).items() if peer != node}
        anyone = " or ".join(f"dst {address}" for address in peers)
        script = f"ss -H -n -K -t state established '( {anyone} )'"
        died: dict[str, int] = {}
        for line in check(node, "aborting connections", env.run(node, script)).splitlines():
            addresses = re.findall(r"([0-9.]+):\d+", line)
            if len(addresses) == 2 and addresses[1] in peers:
                peer = peers[addresses[1]]
                died[peer] = died.get(peer, 0) + 1
        return died
