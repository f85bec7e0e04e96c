"""A script of crashes during maintenance, under a load that leads there; see `pace`.

Each fault waits for the next place of `maintenance_places`, and is undone at once. With the option
`within_writes` the script ends when that number of writes has brought no new place.
"""

import math
from typing import Final

from labrys.control.nemesis.events import events
from labrys.control.nemesis.timing.pace import SECOND_NS, Steps
from labrys.control.nemesis.timing.rounds import TakingTurns

_HOLD_S: Final = 0.02
_WRITE_WAIT_NS: Final = 3 * SECOND_NS
_LAST_S: Final = 0.05
"""A fault stops waiting this many seconds before the time limit."""
_DURING_START: Final = 0.25
"""How often a fault already waits while the program starts, since recovery rewrites files too."""
_WAITS_MAX: Final = 3
"""The limit on the operations of a run, as a multiple of `within_writes`."""
_REST_EVERY: Final = 6
"""The number of crashes between two rests, in which the program can finish its maintenance."""
_WRITES_BEFORE_REST: Final = 100
_REST_S: Final = 3.0
_REST_RATE: Final = 4.0


class MaintenanceRounds(TakingTurns):
    """Rounds with one crash each."""

    def steps(self) -> Steps:
        """Yield the whole script."""
        pace, progress = self._pace, self._pace.progress
        limit_ns = round(self._timetable.time_limit_s * SECOND_NS)
        end_ns, oks_at_place, has_rested = pace.now_ns + limit_ns, 0, False
        yield from pace.begin(min(pace.long_wait_ns, limit_ns // 10))
        for package in self._kinds():
            plan = package.plan(self._turns[package.kind], f"{self._seed}/{package.kind}")
            patience = plan.get("within_writes", math.inf)
            unused = sum(not self._turns[kind] for kind in self._packages)
            left_s = round((end_ns - pace.now_ns) / SECOND_NS / max(unused, 1) - _LAST_S, 3)
            is_over = progress.oks >= min(oks_at_place + patience, _WAITS_MAX * patience)
            # Only a restart reads the files that the program wrote during a rest.
            if left_s <= 0 or (is_over and not unused and not has_rested):
                break
            progress.rounds += 1
            self._turns[package.kind] += 1
            if not unused and patience < math.inf:
                left = _WAITS_MAX * patience - progress.oks
                plan["within_writes"] = min(patience, max(left, _WRITES_BEFORE_REST))
            yield from pace.strike(package, plan | {"within_s": min(events.within_s(plan), left_s)})
            if has_place := pace.done.get("has_event"):
                oks_at_place = progress.oks
            if package.kind == "disk" and has_place:
                # The undo takes a while. At full load, the next compaction could hide the damage.
                pace.rate_max = _REST_RATE
            elif package.kind == "disk":  # It has fallen at no place, and needs a write to hit.
                yield from pace.wait(
                    lambda: bool(progress.writes or progress.failed_writes), _WRITE_WAIT_NS
                )
            yield from pace.sleep(
                round((package.hold_s or package.interval_s or _HOLD_S) * SECOND_NS)
            )
            yield from pace.undo([package])
            pace.rate_max = math.inf
            yield from self._crash_after_disk_errors(package)
            if not has_place or pace.rng.random() >= _DURING_START:
                yield from pace.wait(lambda: bool(progress.answers), pace.long_wait_ns)
                if not progress.answers:
                    break
            has_rested = bool(has_place) and self._turns.total() % _REST_EVERY == 0
            if has_rested:
                yield from self._rest(end_ns)
        yield from pace.end(writes=0)

    def _rest(self, end_ns: int) -> Steps:
        """Write without faults, and then hardly at all, which costs little CPU time.

        Otherwise a slow compaction is always interrupted, and a bug in its result never shows.
        """
        pace = self._pace
        length_ns = round(_REST_S * SECOND_NS)
        if pace.now_ns + 3 * length_ns < end_ns:
            yield from pace.wait(
                lambda: len(pace.progress.writes) >= _WRITES_BEFORE_REST, length_ns
            )
            pace.rate_max = _REST_RATE
            yield from pace.sleep(length_ns)
            pace.rate_max = math.inf
