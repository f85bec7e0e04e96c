"""Decides whether experiments may cut the long waits of their final phase short.

Those waits cost several times as much as the rest of a small test. Shrinking runs its result once
more with all of them.
"""

from typing import Final

from labrys.checkers.history import HEAL
from labrys.checkers.kinds import NOT_RECOVERED
from labrys.checkers.promises.kept import NEVER_HELD
from labrys.checkers.promises.promise import Kind
from labrys.checkers.verdict import Finding
from labrys.control.experiments.moments import main_began_s
from labrys.control.judging.rules.remarks import remarks_in
from labrys.control.run.final.marked_checks import has_background_work
from labrys.control.scenario.scenario import Scenario
from labrys.control.scenario.stored import spec_of
from labrys.control.store.run_directory import RunDirectory

_SOON_S: Final = 5.0
"""A failure that shows within this time after the heal has not needed a long wait."""


def is_timeout(finding: Finding) -> bool:
    """Whether a failure is a timeout. A hasty try can also report one for a slow system."""
    return finding.kind in (NEVER_HELD, NOT_RECOVERED)


def can_hurry(run: RunDirectory, finding: Finding, shown_s: float) -> bool:
    """Whether a hasty try can show this failure, which a run has shown at `shown_s`."""
    history = run.read_history()
    healed_ns = history.phases.began_ns.get(HEAL, 0)
    shown_ns = (main_began_s(history) + shown_s) * 1e9
    skips_ns = (at_ns for at_ns, remark in remarks_in(history.ops) if remark.skipped_ns)
    is_soon = shown_ns <= healed_ns + _SOON_S * 1e9
    return is_timeout(finding) or (is_soon and not any(healed_ns < n < shown_ns for n in skips_ns))


def is_half_made(run: RunDirectory, finding: Finding) -> bool:
    """Whether the failed object's creation was interrupted, and no job is known to complete it.

    A run checks such an object only after the wait for late changes, but a hasty try at once.
    """
    scenario = Scenario(spec_of(run))
    promise = scenario.declared.promise
    if promise is None or finding.key is None or has_background_work(scenario.system, promise):
        return False
    creators = {method.name for method in promise.of_kind(Kind.CREATES)}
    own = run.read_history().operations_by_key().get(finding.key, ())
    creations = [one for one in own if one.f in creators]
    return bool(creations) and not any(one.is_ok for one in creations)
