"""Applies a fault in the background, so that a second fault can interrupt it.

A graceful stop, a user's own command and a change of leader or members all take a while, and the
nemesis does one thing at a time. If the plan of such a fault has `background`, its operation
returns at once. The fault begins a moment later, when the next one is waiting for its event, and
the undo waits for its end.
"""

import threading
from typing import Final

from labrys.control.base.own_errors.watch import report_if_own
from labrys.control.nemesis.events.events import DELAY
from labrys.control.nemesis.events.polling import poll
from labrys.control.nemesis.package import FaultPackage, Outcome, Planned
from labrys.control.systems.user_code.own_file import in_words

BACKGROUND: Final = "background"
"""The field of the plan."""
LEAD_S: Final = 0.05
"""How long after its operation the fault begins, unless its plan has a `delay_s`."""
_POLL_S: Final = 0.01


class Background:
    """One fault that is being applied."""

    def __init__(self, package: FaultPackage, planned: Planned) -> None:
        self._package = package
        self._planned = planned
        self.result: Outcome | None = None
        """What it did, once it has ended."""
        if (world := getattr(package.env, "world", None)) is not None:
            world.spawn(self._apply)
        else:
            threading.Thread(target=self._apply, name=BACKGROUND, daemon=True).start()

    def outcome(self) -> Outcome:
        """Wait until the fault has been applied, and return what it did."""
        package = self._package
        poll(package.system, lambda: self.result is not None, package.within_s, _POLL_S)
        return self.result or self._failed(f"it did not end within {package.within_s:g} s")

    def _apply(self) -> None:
        self._package.system.sleep(self._planned.plan.get(DELAY, LEAD_S))
        try:
            self.result = self._package.apply(self._planned)
        except Exception as error:  # There is no caller to raise it to.
            report_if_own(error)
            self.result = self._failed(in_words(error))

    def _failed(self, why: str) -> Outcome:
        return Outcome(errors=dict.fromkeys(self._planned.targets, why))
