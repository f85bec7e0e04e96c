"""The machine on which all clients run, as labrys uses it.

Clients are the user's code: they open sockets and read clocks, so they need the same simulated
modules as the nodes. The user's file is loaded a second time by the program on this machine,
`labrys.control.sim.programs.client_program`, and labrys calls it.
"""

import math
import pickle
from functools import partial
from operator import attrgetter
from pathlib import Path
from typing import Any, Final, NoReturn

from labrys.control.errors import ClusterError, LabrysError
from labrys.control.sim.programs.machine import OwnMachine
from labrys.control.sim.programs.zygote import SYSTEM
from labrys.control.sim.simulator import SECOND_NS, Signal
from labrys.control.systems.clients.relayed import RETURNED, relayed_error
from labrys.control.systems.process_system import Access
from labrys.control.systems.user_code.reading import note_action

PROGRAM: Final = str(Path(__file__).with_name("client_program.py"))
MODULES: Final = (
    "labrys.control.base.own_errors.origin",
    "labrys.control.sim.programs.calls",
    "labrys.control.sim.programs.from_host",
    "labrys.control.systems.clients.marked",
    "labrys.control.systems.clients.relayed",
    "labrys.control.systems.user_code.own_file",
    "labrys.control.systems.registry",
    "labrys.system",
)
"""What the program imports."""
_TOLD_LINES: Final = 8


class ClientMachine(OwnMachine):
    """Runs the program of the clients."""

    is_node = False

    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        self.inside = SYSTEM  # beside the user's file, where labrys is often started, too
        self._calls: dict[int, tuple[Signal, list[bytes]]] = {}
        self._last_call = 0
        self._scripts = 0
        """How many scripts the clients have run on the nodes."""
        self.system: object = None
        """The system in labrys, which does to the machines what that in the program asks for."""

    def call(self, name: str, *args: Any, **more: Any) -> Any:
        """Call a function of the program. Returns its result, or raises its error."""
        return self.call_within(math.inf, name, args, more)

    def call_within(
        self, within_s: float, name: str, args: Any, more: Any, late: Exception | None = None
    ) -> Any:
        """The same with a time limit, after which it raises `late`."""
        if self.process is None:
            self.has_exited()
        self._last_call += 1
        done, answer = self._calls[self._last_call] = Signal(), []
        self.process.add_event("call", self._last_call, pickle.dumps((name, args, more)))
        if not self.world.wait(done, within_s * SECOND_NS):
            raise late or ClusterError(
                f"it did not return within {within_s:g} s; give its requests a timeout"
            )
        outcome, *facts = pickle.loads(answer[0])
        if outcome == RETURNED:
            return facts[0]
        if outcome == "raised":
            raise facts[0]
        raise relayed_error(outcome, *facts)

    def contacts(self) -> int:
        """Return how often the clients have turned to a node so far."""
        return self._scripts + (self.process.contacts if self.process else 0)

    def has_exited(self, code: int | None = None) -> NoReturn:
        """End the run: without clients it cannot go on."""
        told = "\n  ".join(text for _, text in self.log[-_TOLD_LINES:])
        raise ClusterError(f"the client process has exited:\n  {told}")

    def take_answer(self, call: int, answer: bytes) -> None:
        """Continue the call that waits for this answer; a negative number is the program's call."""
        if call < 0:
            self.world.spawn(partial(self._serve, call, *pickle.loads(answer)))
            return
        done, into = self._calls.pop(call)
        into.append(answer)
        self.world.set(done)

    def _serve(self, call: int, name: str, args: Any, more: Any) -> None:
        if name == "env.run":
            self._scripts += 1
            if args[1:]:
                note_action(args[0], "script", args[1:2])
        try:
            result = attrgetter(name)(self.system)(*args, **more)
        except LabrysError as error:
            result = error
        self.call("_take_result", call, result)


class RemoteClient:
    """A client of the user's file, on the machine of the clients."""

    def __init__(self, machine: ClientMachine, node: str, access: Access) -> None:
        number, names, names_node, self._class_name = machine.call("make_client", node, access)
        for name in names:
            setattr(self, name, partial(_call_remotely, machine, number, name))
        self._ask_node = partial(machine.call, "_answered_by", number) if names_node else None

    @property
    def answered_by(self) -> str | None:
        """The node that answered last, if the client asks other nodes than its own."""
        return None if self._ask_node is None else self._ask_node()


def _call_remotely(
    machine: ClientMachine, number: int, method: str, /, *args: Any, **more: Any
) -> Any:
    """The user's parameters may have any names, so they are not passed on as keywords."""
    return machine.call("_call_client", number, method, args, more)
