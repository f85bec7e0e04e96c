"""Runs labrys without one strategy or one kind of episode, to show what that part finds.

python -m benchmarks._measuring.without growth hunt --system ./shop.py
"""

import sys
from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager
from typing import Final
from unittest.mock import patch

from labrys.control.cli.main import main
from labrys.control.hunt import command
from labrys.control.hunt.strategies import table
from labrys.control.hunt.strategies.subject import Subject
from labrys.control.nemesis.timing.episodes.application import ApplicationRounds
from labrys.control.nemesis.timing.episodes.episode_load import Load
from labrys.control.nemesis.timing.episodes.second_faults import SecondFaults


def _always(result: object) -> Callable[..., object]:
    return lambda *_, **__: result


_NO_STEPS: Final = _always(())
PARTS: Final[Mapping[str, tuple[object, str, object]]] = {
    "races": (Load, "race", _NO_STEPS),
    "growth": (Load, "grow", _NO_STEPS),
    "overload": (ApplicationRounds, "_is_overload", _always(False)),
    "long-faults": (ApplicationRounds, "_long_hold_s", _always(None)),
    "long-outage": (SecondFaults, "_long_outage", _NO_STEPS),
    "jobs": (ApplicationRounds, "_event_of_job", _always(None)),
    "recoveries": (SecondFaults, "interrupt_recovery", _NO_STEPS),
    "repairs": (SecondFaults, "further_crashes", _NO_STEPS),
    "stops": (SecondFaults, "can_interrupt", _always(False)),
    "timers": (SecondFaults, "_at_timer", _NO_STEPS),
    "first-start": (Subject, "can_crash_first_start", False),
    "gates": (command, "obstacle_of_gates", _always("they are turned off")),
    **{
        row.strategy.name: (
            table,
            "TABLE",
            [other for other in table.TABLE if other.strategy.name != row.strategy.name],
        )
        for row in table.TABLE
    },
}
"""For each part: the owner and the name of an attribute, and the value that turns the part off.
`stops` also stands for the interruption of a user's own command."""


def left_out(part: str) -> AbstractContextManager[object]:
    """Turn a part off in this process, and in the processes that it forks."""
    return patch.object(*PARTS[part])


if __name__ == "__main__":
    with left_out(sys.argv[1]):
        sys.exit(main(sys.argv[2:]))
