"""The requests that a workload wants every node to get before any operation, such as a topology.

The router of `--system maelstrom` sends them after each `init`, so also after a restart. The nodes
of other systems get them once, from a client.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from labrys.control.errors import ClusterError
from labrys.control.spec.spec import Spec
from labrys.control.systems.registry import find_system, find_workload
from labrys.workloads._lines.envelope import Messenger
from labrys.workloads._maelstrom.client import ask
from labrys.workloads.client import DefiniteError, IndefiniteError
from labrys.workloads.workload import parse_options


def first_requests_of(spec: Spec) -> Sequence[Mapping[str, Any]]:
    """Return the bodies of those of a test."""
    workload = find_workload(spec.workload, spec.system)
    options = parse_options(workload, spec.workload_options, concurrency=spec.concurrency)
    return workload.first_requests(options, spec._client_nodes)


def send_first_requests(spec: Spec, connect: Callable[[str], Messenger]) -> None:
    """Send them, unless the router does. Raises ClusterError if one does not succeed."""
    for body in () if find_system(spec.system)._speaks_lines else first_requests_of(spec):
        fields = {name: value for name, value in body.items() if name != "type"}
        for node in spec._client_nodes:
            messenger = connect(node)
            try:
                messenger.open()
                ask(messenger, body["type"], **fields)
            except (DefiniteError, IndefiniteError) as error:
                raise ClusterError(f"{node} did not accept {body['type']}: {error}") from error
            finally:
                messenger.close()
