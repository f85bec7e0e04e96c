"""A script of crashes during maintenance, under a load that leads there; see `pace`.

Each fault waits for the next place of `maintenance_places`, and is undone at once. With the option
`within_writes` the script ends when that number of writes has brought no new place.
"""

import math
from typing import Final

from labrys.control.nemesis._timing import events
from labrys.control.nemesis._timing.pace import SECOND_NS, Steps
from labrys.control.nemesis._timing.rounds import TakingTurns

_HOLD_S: Final = 0.02
_LAST_S: Final = 0.05
"""A fault stops waiting this many seconds before the time limit."""
_DURING_START: Final = 0.25
"""How often a fault already waits while the program starts, since recovery rewrites files too."""
_WAITS_MAX: Final = 3
"""The limit on the operations of a run, as a multiple of `within_writes`."""


class MaintenanceRounds(TakingTurns):
    """Rounds with one crash each."""

    def steps(self) -> Steps:
        """Yield the whole script."""
        pace, progress = self._pace, self._pace.progress
        limit_ns = round(self._timetable.time_limit_s * SECOND_NS)
        end_ns, oks_at_place = pace.now_ns + limit_ns, 0
        yield from pace.begin(min(pace.long_wait_ns, limit_ns // 10))
        for package in self._kinds():
            plan = package.plan(self._turns[package.kind], f"{self._seed}/{package.kind}")
            patience = plan.get("within_writes", math.inf)
            unused = sum(not self._turns[kind] for kind in self._packages)
            left_s = round((end_ns - pace.now_ns) / SECOND_NS / max(unused, 1) - _LAST_S, 3)
            is_over = progress.oks >= min(oks_at_place + patience, _WAITS_MAX * patience)
            if left_s <= 0 or (is_over and not unused):
                break
            self._turns[package.kind] += 1
            yield from pace.strike(package, plan | {"within_s": min(events.within_s(plan), left_s)})
            if has_place := pace.done.get("has_event"):
                oks_at_place = progress.oks
            yield from pace.sleep(
                round((package.hold_s or package.interval_s or _HOLD_S) * SECOND_NS)
            )
            yield from pace.undo([package])
            if not has_place or pace.rng.random() >= _DURING_START:
                yield from pace.wait(lambda: bool(progress.answers), pace.long_wait_ns)
                if not progress.answers:
                    break
        yield from pace.end(writes=0)
