"""What a system can tell a hunt about the way to its rare states."""

from collections.abc import Mapping
from enum import Enum
from typing import Any

import msgspec


class Aim(msgspec.Struct, frozen=True):
    """Spec settings that make certain rare states more likely in a hunt."""

    probes: tuple[Enum | str, ...]
    """The states to reach, rarest first."""
    faults: Mapping[str, Mapping[str, Any]]
    """The faults to inject, each with its options."""
    interval_s: tuple[float, float]
    """The minimum and maximum duration of a fault."""
    quiet_s: tuple[float, float]
    """The minimum and maximum pause after a fault."""
    options: Mapping[str, int] = {}
    """Options for the nodes."""
    workload_options: Mapping[str, int] = {}
    """Options for the workload, used if the workload has them."""
