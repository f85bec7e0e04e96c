"""The life of each fault, told by its events in the ledger."""

from collections.abc import Iterable, Sequence
from typing import Any

from labrys.checkers.fault import FaultEvent, FaultStage, event_text
from labrys.checkers.fault_kinds import fault_kind
from labrys.control.nemesis.events import events as _events
from labrys.control.report.labels import plan_text, value_text
from labrys.control.report.schema import FaultData


def fault_lives(events: Iterable[FaultEvent], nodes: Sequence[str]) -> list[FaultData]:
    """Return what became of every fault, in the order in which they were planned."""
    lives: dict[int, _Life] = {}
    for event in events:
        if event.id not in lives:
            lives[event.id] = _Life(event)
        lives[event.id].see(event, nodes)
    return [life.told() for life in lives.values()]


class _Life:
    """What the events of a fault said so far, in words."""

    __slots__ = ("at", "errors", "evidence", "id", "kind", "looked", "plan", "targets")

    def __init__(self, first: FaultEvent) -> None:
        self.id = first.id
        self.kind = first.kind
        self.targets: list[str] = []
        self.plan: str | None = None
        self.at: dict[FaultStage, int] = {}
        self.looked: bool | None = None
        self.evidence = ""
        self.errors: list[str] = []

    def see(self, event: FaultEvent, nodes: Sequence[str]) -> None:
        self.at.setdefault(event.stage, event.time // 1000)
        if event.plan and self.plan is None:
            can_wait = fault_kind(event.kind).can_wait
            waiting = {*_events.PLAN_FIELDS} - {"thread"} if can_wait else ()
            done = {name: value for name, value in event.plan.items() if name not in waiting}
            self.plan = plan_text(done, nodes)
        if event.at:
            self.plan = ", ".join(filter(None, (self.plan, event_text(event.at))))
        if event.targets and not self.targets:
            self.targets = list(event.targets)
        if event.took_effect is not None:
            self.looked = event.took_effect or self.looked is True
        if event.observed and event.stage is not FaultStage.PLANNED:
            observed = event.observed.items()
            self.evidence = "; ".join(f"{node}: {_evidence(what)}" for node, what in observed)
        if event.error:
            self.errors.append(event.error)

    def told(self) -> FaultData:
        return FaultData(
            id=self.id,
            kind=self.kind,
            targets=self.targets,
            plan=self.plan or "",
            planned=self.at.get(FaultStage.PLANNED),
            applied=self.at.get(FaultStage.APPLIED),
            undone=self.at.get(FaultStage.UNDONE),
            took_effect=self.looked,
            evidence=self.evidence,
            error="; ".join(self.errors) or None,
        )


def _evidence(seen: Any) -> str:
    if isinstance(seen, dict):
        return ", ".join(
            f"{name} ({_evidence(value)})"
            if isinstance(value, dict)
            else f"{name} {_evidence(value)}"
            for name, value in seen.items()
        )
    return seen if isinstance(seen, str) else value_text(seen)
