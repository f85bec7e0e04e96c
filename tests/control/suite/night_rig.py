"""A night whose runs end as the test says."""

from collections import deque
from collections.abc import Sequence

from labrys.checkers.verdict import Verdict
from labrys.control.experiments.attempt import Ended
from labrys.control.spec.spec import Spec
from labrys.control.suite.night import Case, Night, Policy
from labrys.control.suite.plan import Run

VALID, INVALID = Ended(Verdict.VALID), Ended(Verdict.INVALID, "wrong")
UNKNOWN, ERROR = Ended(Verdict.UNKNOWN, "vacuous"), Ended(Verdict.ERROR, "no nodes")


class Made:
    """An attempt whose end is known."""

    def __init__(self, rig: "Rig", spec: Spec) -> None:
        self._rig = rig
        self.name = str(spec.name)
        self.interrupted = 0

    def interrupt(self) -> None:
        self.interrupted += 1

    def ended(self) -> Ended:
        ends = self._rig.ends.get(self.name, deque())
        return ends.popleft() if ends else VALID


class Rig:
    """Starts made-up attempts that take ten seconds each, and remembers what was started."""

    def __init__(self, policy: Policy, *passes: list[Run], **ends: Sequence[Ended]) -> None:
        self.ends = {name: deque(each) for name, each in ends.items()}
        self.started: list[str] = []
        self.beside: list[tuple[str, ...]] = []
        """Who was going on each time one ended."""
        self.signals = 0
        self.signal_at_s: float | None = None
        self.told: list[Made] = []
        self.now_s = 0.0
        self.night = Night(
            iter(passes),
            policy,
            start=self._start,
            wait=self._wait,
            asked=lambda: self.signals,
            clock=lambda: self.now_s,
        )

    def run(self) -> list[Case]:
        return list(self.night.cases())

    def _start(self, spec: Spec) -> Made:
        self.started.append(str(spec.name))
        return Made(self, spec)

    def _wait(self, going: Sequence[Made], seconds: float) -> Sequence[Made]:
        if self.signal_at_s is not None and self.now_s >= self.signal_at_s and not self.signals:
            self.signals = 1
            return ()
        self.beside.append(tuple(made.name for made in going))
        self.told += [made for made in going if made.interrupted]
        self.now_s += 10.0
        return going[:1]
