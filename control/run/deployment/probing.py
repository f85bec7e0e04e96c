"""Asks a healthy system which unusual operations the register workloads can send to it."""

import threading
from functools import partial
from typing import Final

from labrys.checkers.op import Op, OpType
from labrys.control.run.deployment.clients import Clients, interpreter_for
from labrys.control.run.stage import Stage
from labrys.control.scenario.scenario import Scenario
from labrys.workloads import generator
from labrys.workloads.builtin.register import Values
from labrys.workloads.exposure.probe import Dialogue, probe
from labrys.workloads.exposure.unusual import LARGE_TEXTS, TEXTS, Unusual
from labrys.workloads.generator import PENDING, Generator, Step
from labrys.workloads.generator.context import Context

_TAKES_ALL: Final = "raftkv"
_ENDS_AT_LONG_VALUES: Final = "goraft"


def accepted_by_system(
    scenario: Scenario, stage: Stage, run: str, margin_s: float
) -> frozenset[Unusual]:
    """Return the unusual operations that the test can send."""
    wanted = _wanted(scenario)
    if not wanted or scenario.spec.system == _TAKES_ALL:
        return wanted
    clients = Clients(scenario, run, lambda: stage.system, stage.env.address)
    interpreter = interpreter_for(
        scenario,
        partial(clients.at, margin_s=margin_s),
        margin_s,
        clock_ns=stage.clock_ns,
        sleep=stage.sleep,
        crew=stage.crew,
        record=lambda op: op,
        nemesis=lambda op: op,
        stop=threading.Event(),
    )
    for node in scenario.client_nodes:  # perhaps only the leader serves
        talk, others = _Talk(probe(wanted)), {*scenario.client_nodes} - {node}
        interpreter.run(generator.on_threads([0], _Asking(talk)), without=others)
        if talk.result is not None:
            return talk.result
    return frozenset()


def _wanted(scenario: Scenario) -> frozenset[Unusual]:
    if scenario.exposing is None:
        return frozenset()
    wanted = {*scenario.exposing.accepted}
    if "delete" in scenario.system.offers:
        wanted.add(Unusual.DELETE)
    if scenario.options.texts and scenario.spec.system != _ENDS_AT_LONG_VALUES:
        is_large = scenario.options.values is Values.LARGE
        wanted |= {kind for kind in TEXTS if is_large or kind not in LARGE_TEXTS}
    return frozenset(wanted)


class _Talk:
    """A probe in progress."""

    def __init__(self, dialogue: Dialogue[frozenset[Unusual] | None]) -> None:
        self._dialogue = dialogue
        self.request: Op | None = next(dialogue)
        self.result: frozenset[Unusual] | None = None

    def answer(self, completion: Op) -> None:
        try:
            self.request = self._dialogue.send(completion)
        except StopIteration as end:
            self.request, self.result = None, end.value


class _Asking(Generator, frozen=True):
    """The requests of a probe, for one worker. It can be played only once."""

    talk: _Talk

    def op(self, ctx: Context) -> Step | None:
        if self.talk.request is None:
            return None
        return generator.assign(ctx, self.talk.request) if ctx.free else PENDING, self

    def update(self, ctx: Context, event: Op) -> Generator:
        if event.type is not OpType.INVOKE:
            self.talk.answer(event)
        return self
