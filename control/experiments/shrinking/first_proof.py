"""Finds the response that first proves a failure. The story of a shrunk run ends there."""

from typing import Final

from msgspec.structs import replace

from labrys.checkers.op import OpType
from labrys.control.experiments.moments import main_began_s
from labrys.control.experiments.sightings import Sighting
from labrys.control.judging.live import Onlooker
from labrys.control.scenario.scenario import Scenario
from labrys.control.scenario.stored import spec_of
from labrys.control.store.run_directory import RunDirectory

_EVENTS_MAX: Final = 600
"""The history is judged after each response, which would take too long for a longer one."""


def at_first_proof(run: RunDirectory, sighting: Sighting) -> Sighting:
    """Return a sighting without the later operations that only confirm it."""
    history, scenario = run.read_history(), Scenario(spec_of(run))
    if not sighting.ops or len(history.ops) > _EVENTS_MAX:
        return sighting
    onlooker = Onlooker(scenario.workload, scenario.options, None, lambda _: None, lambda _: None)
    for op in history.ops:
        onlooker.see(op)
        if op.is_client and op.type is not OpType.INVOKE:
            onlooker.look_now()
        if onlooker.violation is not None:
            break
    else:
        return sighting
    proof = next(each for each in history.operations if each.completion is op or each.invoke is op)
    later = [
        each
        for each in history.operations
        if each.call in sighting.ops and each.completion and each.completion.time > op.time
    ]
    if not later or sighting.key not in (None, proof.key):  # It may be another failure.
        return sighting
    is_read = scenario.workload.has_no_effect
    dropped = {each.call for each in later if is_read(each.invoke) or each.invoke.time > op.time}
    return replace(
        sighting,
        headline=onlooker.violation,
        ended_s=op.time / 1e9 - main_began_s(history),
        ops=tuple(sorted({*sighting.ops, proof.call} - dropped)),
    )
