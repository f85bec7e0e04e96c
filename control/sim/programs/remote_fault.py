"""Runs a fault of the user's file beside the clients, on simulated sockets and clocks."""

from functools import partial
from typing import Any, Final

from labrys.control.sim.programs.clients import ClientMachine

_FAULT_WITHIN_S: Final = 25.0
"""How long a method of a user's fault may take. An undo calls two, within the nemesis's minute."""


class RemoteFault:
    """Has the methods of a `Fault`."""

    def __init__(self, machine: ClientMachine, kind: str) -> None:
        def call(method: str, node: str) -> Any:
            return machine.call_within(_FAULT_WITHIN_S, "_call_fault", (kind, method, node), {})

        self.apply, self.undo = partial(call, "apply"), partial(call, "undo")
        self.evidence = partial(call, "evidence")
