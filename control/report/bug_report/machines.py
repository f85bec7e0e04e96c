"""The shell commands with which a reader sets up the nodes of a cluster, and reaches each one.

On loopback addresses, no firewall could tell the nodes apart. For a report with faults, each node
therefore gets a network namespace, unless it has a container.
"""

import re
from collections.abc import Iterator, Sequence
from typing import Final

from labrys.control.environments.backends import backend_of
from labrys.control.report.bug_report.case import Case
from labrys.control.report.bug_report.markup import code, fenced, names
from labrys.control.store.run_files import RunFiles

_NETWORK: Final = "10.77.0"
_NAME: Final = re.compile(r"[a-z][\w-]{0,11}", re.ASCII)


class Namespaces:
    """Nodes that are processes on one Linux machine."""

    def __init__(self, nodes: Sequence[str]) -> None:
        self.nodes = nodes
        self.addresses = {node: f"{_NETWORK}.{n}" for n, node in enumerate(nodes, 1)}
        """These replace the test's addresses in requests and start commands."""

    def preparation(self) -> Iterator[str]:
        """Yield what the reader does before starting the nodes, as Markdown."""
        yield (
            "Run all commands as root on Linux. The following ones give each node a network "
            "namespace, and open the shell for the requests and the steps:"
        )
        script = f"""\
ip netns add clients
ip -n clients link add switch up type bridge
ip -n clients address add {_NETWORK}.254/24 dev switch
number=0
for node in {" ".join(self.nodes)}; do
  number=$((number + 1))
  ip netns add $node
  ip -n clients link add to-$node up master switch type veth peer name eth0 netns $node
  ip -n $node address add {_NETWORK}.$number/24 dev eth0
  ip -n $node link set eth0 up
  ip -n $node link set lo up
done
ip netns exec clients bash"""
        yield fenced(script, "sh")

    def address(self, node: str) -> str:
        """Return the address of a node as a shell word."""
        return self.addresses[node]

    def inside(self, node: str) -> str:
        """Return the prefix that runs a command in the network of a node."""
        return f"ip netns exec {node}"

    def launcher(self, node: str) -> tuple[str, ...]:
        """Return the words that come before the start command of a node."""
        return "ip", "netns", "exec", node

    def signal(self, node: str, name: str) -> str:
        """Return the command that sends a signal to a node's processes."""
        return f"kill -{name} $(ip netns pids {node})"

    def start_again(self, node: str) -> str:
        """Return the command that restarts a node, or nothing if it is the start command."""
        return ""


class Containers(Namespaces):
    """Nodes that are containers, whose names and addresses only the reader knows."""

    def __init__(self, nodes: Sequence[str]) -> None:
        super().__init__(nodes)
        self.addresses = {}

    def preparation(self) -> Iterator[str]:
        """Yield the helpers that the commands of the faults use."""
        variables = ", ".join(code(node.replace("-", "_")) for node in self.nodes)
        yield (
            f"Run the steps as root on the Docker host. Set the shell variables {variables} to the "
            f"containers of {names(self.nodes)}, and define these functions:"
        )
        script = """\
address() {
  docker inspect -f '{{range .NetworkSettings.Networks}}{{println .IPAddress}}{{end}}' $1 | head -1
}
inside() { pid=$(docker inspect -f '{{.State.Pid}}' $1) && shift && nsenter -n -t $pid "$@"; }"""
        yield fenced(script, "sh")

    def address(self, node: str) -> str:
        return f"$(address {_container(node)})"

    def inside(self, node: str) -> str:
        return f"inside {_container(node)}"

    def launcher(self, node: str) -> tuple[str, ...]:
        return ()

    def signal(self, node: str, name: str) -> str:
        verb = {"KILL": "kill", "TERM": "stop", "STOP": "pause", "CONT": "unpause"}[name]
        return f"docker {verb} {_container(node)}"

    def start_again(self, node: str) -> str:
        return f"docker start {_container(node)}"


def machines_of(run: RunFiles, case: Case) -> Namespaces | None:
    """Return None unless the steps have faults in a cluster."""
    is_cluster = len(case.nodes) > 1 and backend_of(run.results.environment).has_network
    if not (is_cluster and case.faults and all(map(_NAME.fullmatch, case.nodes))):
        return None
    has_images = any(each.kind == "image" for each in case.transcript.actions)
    return (Containers if has_images or run.spec.get("services") else Namespaces)(case.nodes)


def _container(node: str) -> str:
    return f'"${node.replace("-", "_")}"'
