"""The requests that a workload wants every node to get before any operation, such as a topology.

The router of `--system maelstrom` sends them after each `init`, so also after a restart. The nodes
of other systems get them once, from a client.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from labrys.control.errors import ClusterError
from labrys.control.scenario.scenario import Scenario
from labrys.workloads.client import DefiniteError, IndefiniteError
from labrys.workloads.lines.envelope import Messenger
from labrys.workloads.maelstrom.client import ask


def first_requests_of(scenario: Scenario) -> Sequence[Mapping[str, Any]]:
    """Return the bodies of the first requests of a test."""
    return scenario.workload.first_requests(scenario.options, scenario.client_nodes)


def send_first_requests(scenario: Scenario, connect: Callable[[str], Messenger]) -> None:
    """Send them, unless the router does. Raises ClusterError if one does not succeed."""
    for body in first_requests_of(scenario) if scenario.backend.has_network else ():
        fields = {name: value for name, value in body.items() if name != "type"}
        for node in scenario.client_nodes:
            messenger = connect(node)
            try:
                messenger.open()
                ask(messenger, body["type"], **fields)
            except (DefiniteError, IndefiniteError) as error:
                raise ClusterError(f"{node} did not accept {body['type']}: {error}") from error
            finally:
                messenger.close()
