"""An entry of `fault_plan` in a spec. `fault_plan` checks and plays such lists."""

from typing import Any

import msgspec

from labrys.workloads.booleans import as_boolean


class PlannedFault(msgspec.Struct, frozen=True, forbid_unknown_fields=True, kw_only=True):
    """One fault of the list. Times are in seconds since the main phase began."""

    at_s: float
    hold_s: float
    kind: str
    options: dict[str, Any] = {}
    """As in `faults`, e.g. `targets: [leader]`; everything else is drawn from the seed."""
    plan: dict[str, Any] | None = None
    """The complete plan, as in a history; then nothing is drawn."""

    def __post_init__(self) -> None:
        if self.plan is not None:
            plan = {name: as_boolean(value) for name, value in self.plan.items()}
            msgspec.structs.force_setattr(self, "plan", plan)

    @property
    def until_s(self) -> float:
        """When the fault is undone."""
        return round(self.at_s + self.hold_s, 9)
