"""What a system can tell a hunt about the way to its rare states."""

from collections.abc import Mapping
from enum import Enum
from typing import Any

import msgspec


class Aim(msgspec.Struct, frozen=True):
    """Fields of a spec that make some states likely."""

    probes: tuple[Enum | str, ...]
    """The states, the rarest first."""
    faults: Mapping[str, Mapping[str, Any]]
    interval_s: tuple[float, float]
    """The length of a fault: at least and at most."""
    quiet_s: tuple[float, float]
    """The pause after it."""
    options: Mapping[str, int] = {}
    """Settings of the nodes."""
    workload_options: Mapping[str, int] = {}
    """Settings of the workload, if it has them."""
