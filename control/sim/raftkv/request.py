"""Requests between a client and a simulated process."""

from typing import TYPE_CHECKING

from labrys.control.sim.raftkv.invariants.watch import NOTHING
from labrys.control.sim.simulator import Signal
from labrys.control.store.files.trace import CLIENTS
from labrys.node.answers import Answer
from labrys.node.api import Call

if TYPE_CHECKING:
    from labrys.control.sim.raftkv.process import Process


class Exchange:
    """A client's request, and its answer or the broken connection."""

    def __init__(self, process: "Process") -> None:
        self._process = process
        self.answer: Answer | None = None
        self.done = Signal()
        self._asked = NOTHING
        self._tracer = process.machine.world.tracer

    def begin(self, call: Call) -> None:
        """Pass the request to the engine."""
        engine = self._process.engine
        assert engine is not None, "a process that does not listen accepts no connections"
        if self._tracer is not None:
            self._tracer.arrived(self)
        self._asked = self._process.machine.watch.ask(call)
        engine.api.handle(call, self._respond)

    def _respond(self, answer: Answer) -> None:
        process = self._process
        if self in process.exchanges:
            del process.exchanges[self]
            self.answer = answer
            if self._tracer is not None:
                text = b"%d %s" % (answer.status, answer.body)
                self._tracer.sent(self.done, process.name, CLIENTS, text)
            if process.engine is not None:
                process.machine.watch.answer(process.engine.raft, self._asked, answer)
            process.machine.world.call_at(process.client_due_ns(), self._finish)

    def break_off(self) -> None:
        """Break the connection, because the process is gone."""
        if self._tracer is not None:
            self._tracer.arrived(self, refusal="the connection was closed")
        self._process.machine.world.call_at(self._process.client_due_ns(), self._finish)

    def _finish(self) -> None:
        if self._tracer is not None:
            self._tracer.arrived(self.done)
        self._process.machine.world.set(self.done)
