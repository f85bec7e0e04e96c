"""The faults that a system should survive, which experiments may add to those of a test."""

import math
from contextlib import suppress
from typing import Any, Final

from labrys.checkers._support.fault_effects import effects_of_kind
from labrys.control.disks import fuse, volume
from labrys.control.environments._backends.table import SIM
from labrys.control.errors import UsageError
from labrys.control.nemesis.nemesis import ALL, packages_for, possible
from labrys.control.sim._native import requirements
from labrys.control.spec._scenario.scenario import Scenario
from labrys.control.spec.spec import Spec, read_project_defaults
from labrys.control.systems.registry import faults_in_file_of

_USUAL: Final = ("kill", "restart", "answers", "pause", "partition", "reset", "power", "disk")
"""What any system meets. Rarer kinds are added only if the system or its project lists them."""
_CRASHES: Final = tuple(kind for kind in _USUAL if effects_of_kind(kind).ends_process)


def survivable_kinds(spec: Spec) -> list[str]:
    """Return the kinds that a simulated test can inject, the most common ones first."""
    scenario, packages = Scenario.of(spec), packages_for(spec.system)
    listed = _of_project()
    named = scenario.system.survives_faults if listed is None else listed
    usual = [kind for kind in _USUAL if listed is None or kind in listed]
    wanted = [*usual, *(kind for kind in ALL if kind in (named or ()) and kind not in usual)]
    backend = scenario.backend
    has_signals = not backend.runs_programs or requirements.obstacle() is None
    return [
        kind
        for kind in possible(wanted, SIM.env, spec.system, scenario.deployed_system)[0]
        if packages[kind].nodes_min <= spec.nodes
        and kind not in backend.refused_faults
        and (has_signals or kind != "restart")
    ]


def doubtful_kinds(spec: Spec) -> set[str]:
    """Return the crashes through which a system has never promised to keep its data.

    A cache may be meant to lose everything in a kill, and a store that does not flush may be meant
    to lose its last writes in a power failure. A list of faults settles both questions. A system
    that keeps its data for ever is not a cache, and neither is one whose test already stops it.
    """
    system = Scenario.of(spec).system
    if _of_project() is not None or system.survives_faults is not None:
        return set()
    own = faults_in_file_of(spec.system)
    stops_program = any(
        effects_of_kind(kind, is_own=kind in own).ends_process for kind in spec.fault_kinds
    )
    may_be_cache = not stops_program and system.keeps_data_s != math.inf
    return ({*_CRASHES} if may_be_cache else {"power"}) - {*spec.fault_kinds}


def fair_options(spec: Spec, kind: str) -> dict[str, Any]:
    """Return the options with which a hunt injects a kind that the user has not asked for."""
    options: dict[str, Any] = {"optional": True} if spec.moves is None else {}  # Moves refuse it.
    if kind == "disk":
        options["modes"] = [fuse.ERROR, fuse.FULL, fuse.READONLY]
    if kind == "power" and Scenario.of(spec).backend.runs_programs:
        options["expire_s"] = volume.WRITEBACK_S
    return options


def _of_project() -> list[str] | None:
    """Return the faults to which the settings of the project limit its tests, if they do."""
    with suppress(UsageError):
        if (faults := read_project_defaults()[1].get("faults")) is not None:
            return [*ALL, *faults] if "all" in faults else [*faults]
    return None
