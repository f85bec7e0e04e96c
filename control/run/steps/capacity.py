"""Warns if a run will outgrow the disk or the memory, and ends it while it can still be judged."""

import math
import shutil
from collections.abc import Callable
from contextlib import suppress
from functools import cached_property
from pathlib import Path
from typing import Final

from labrys.checkers.checker import DataChecker, KeyChecker
from labrys.checkers.history import MAIN, PHASE
from labrys.checkers.long.register import Unfit
from labrys.checkers.long.stream import stream_of
from labrys.checkers.op import Op
from labrys.checkers.run.measure import Measuring
from labrys.checkers.transactions.checker import Transactions
from labrys.control.judging import judge
from labrys.control.judging.long import memory
from labrys.control.run.steps.stop import Reason, Stop
from labrys.control.scenario.scenario import Scenario

_LOOK_EVERY_S: Final = 2.0
_TREND_S: Final = 30.0
_TREND_SHARE: Final = 0.1
"""A warning needs a trend of this length, which has used this part of the room. Other programs
cause smaller changes."""
_DISK_RESERVE: Final = 64 * memory.MIB
"""For the final phase, the logs and the report."""
_MEMORY_RESERVE: Final = 128 * memory.MIB
_SCRATCH_SHARE: Final = 0.2
"""A check in portions writes a compressed copy, which has this share of the history's text."""
_WHOLE_BYTES: Final = 1_700
"""The memory for each event of a history that is judged whole, including an explanation."""
_TRANSACTION_BYTES: Final = 2 * (_WHOLE_BYTES + 200)
"""Its two events, with their text."""
_FULL_RATE: Final = 2_000
"""A guess for `--rate max`, until the run has shown its pace."""
_OBJECT_BYTES: Final = 3_000
"""What the final phase and the check need for each object of a client with marked methods."""


class Forecast:
    """Follows how much of one resource is left."""

    def __init__(self, lack: str, cure: str, reserve_bytes: int) -> None:
        self.lack = lack
        self.cure = cure
        self._reserve_bytes = reserve_bytes
        self._first: tuple[float, float] | None = None

    def seconds_left(self, now_s: float, until_s: float, free_bytes: float) -> float | None:
        """Return how long the run can go on at its pace so far; None if it can reach its end.

        A run that has begun with little room may use half of it.
        """
        self._first = first_s, first_bytes = self._first or (now_s, free_bytes)
        if free_bytes >= first_bytes:
            return None
        spare_bytes = free_bytes - min(self._reserve_bytes, first_bytes / 2)
        left_s = spare_bytes / (first_bytes - free_bytes) * (now_s - first_s)
        return left_s if now_s + left_s < until_s else None


class Capacity:
    """Watches the main phase on real nodes. A simulation must not depend on its machine."""

    def __init__(
        self,
        scenario: Scenario,
        folder: Path,
        text_bytes: Callable[[], int],
        say: Callable[[str], None],
        stop: Stop,
    ) -> None:
        """`text_bytes` returns the size of the history without compression."""
        self._scenario = scenario
        self._folder = folder
        self._text_bytes = text_bytes
        self._say = say
        self._stop = stop
        self._began_ns = 0
        self._due_ns: float | None = None
        self._has_keys = False
        self._warned: set[Forecast] = set()
        self._disk = Forecast(
            "disk space", "free some, or choose another --runs-dir", _DISK_RESERVE
        )
        self._memory = Forecast("memory", "use a machine with more free memory", _MEMORY_RESERVE)
        self._limit = Forecast("memory for the check", "raise --check-memory", _MEMORY_RESERVE)

    def warn_before_start(self) -> None:
        """Say how long a test can run if its whole history will not fit into the check's memory."""
        spec, checker = self._scenario.spec, self._checker
        if not isinstance(checker, Transactions) or checker.is_divisible or spec.is_listed:
            return
        room_mib = min(spec.check_memory - memory.resident_mib(), memory.memory_left_mib())
        count = max(0, room_mib * memory.MIB - _MEMORY_RESERVE) / _TRANSACTION_BYTES
        rate = _FULL_RATE if spec.rate == "max" else spec.rate
        if rate * spec.time_limit <= count or not count:
            return
        needed_mib = (
            rate * spec.time_limit * _TRANSACTION_BYTES + 2 * _MEMORY_RESERVE
        ) / memory.MIB
        self._say(
            f"warning: at the level {checker.level}, all transactions are checked together, and "
            f"there is room for about {count:,.0f}. At {rate:,g} per second, the main phase would "
            f"end after {count / rate:.0f} of {spec.time_limit:g} s. It fits with --rate "
            f"{_rounded_down(count / spec.time_limit):g}, or with --check-memory {needed_mib:.0f} "
            "if so much is free"
        )

    def see(self, op: Op) -> None:
        """Take one more event of the history."""
        if op.f == PHASE and not op.is_client:
            self._began_ns = op.time
            self._due_ns = op.time + _LOOK_EVERY_S * 1e9 if op.value == MAIN else None
        elif self._due_ns is not None and op.time >= self._due_ns and op.is_client:
            self._due_ns = op.time + _LOOK_EVERY_S * 1e9
            self._has_keys |= op.key is not None
            with suppress(OSError):  # The run goes on without a forecast.
                self._look((op.time - self._began_ns) / 1e9, events=op.index)

    def _look(self, now_s: float, events: int) -> None:
        spec, text_bytes = self._scenario.spec, self._text_bytes()
        promise = self._scenario.declared.promise
        check_bytes = events * _WHOLE_BYTES + text_bytes if self._is_judged_whole() else 0
        objects = 0 if promise is None else events / 2 / self._scenario.options.ops_per_key
        free = {
            self._disk: shutil.disk_usage(self._folder).free - text_bytes * _SCRATCH_SHARE,
            self._memory: memory.memory_left_mib() * memory.MIB
            - check_bytes
            - objects * _OBJECT_BYTES,
        }
        if check_bytes:  # The limit is for the whole process.
            left_mib = spec.check_memory - memory.resident_mib()
            free[self._limit] = left_mib * memory.MIB - check_bytes
        for forecast, free_bytes in free.items():
            if (left_s := forecast.seconds_left(now_s, spec.time_limit, free_bytes)) is None:
                continue
            why = f"of {spec.time_limit:g} s for lack of {forecast.lack}; {forecast.cure}"
            if left_s < _LOOK_EVERY_S:
                self._say(detail := f"the main phase ended after {now_s:.0f} {why}")
                self._stop.request(Reason.NO_ROOM, detail)
                self._due_ns = None
                return
            end_s = now_s + left_s
            if now_s >= max(_TREND_S, _TREND_SHARE * end_s) and forecast not in self._warned:
                self._warned.add(forecast)
                self._say(f"warning: at this pace, the main phase will end after {end_s:.0f} {why}")

    def _is_judged_whole(self) -> bool:
        checker = self._checker
        if isinstance(checker, Measuring):
            return False
        if isinstance(checker, Transactions):
            return not checker.is_divisible
        with suppress(Unfit):
            stream_of(checker)
            return False
        return not (self._has_keys and isinstance(checker, KeyChecker))

    @cached_property
    def _checker(self) -> DataChecker:
        return judge.main_checker(self._scenario)


def _rounded_down(number: float) -> float:
    """Return it with two significant digits."""
    unit = 10.0 ** (math.floor(math.log10(number)) - 1)
    return number // unit * unit
