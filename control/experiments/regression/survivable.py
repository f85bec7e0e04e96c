"""The faults that a system should survive, which experiments may add to those of a test."""

import math
from collections.abc import Collection
from contextlib import suppress
from typing import Any, Final

from labrys.checkers.fault_kinds import ALL, PASSING_FAILURES, USUAL, fault_kind
from labrys.control.environments.backends import SIM
from labrys.control.errors import UsageError
from labrys.control.nemesis.disks import fuse, volume
from labrys.control.nemesis.nemesis import possible
from labrys.control.nemesis.registry import packages_for
from labrys.control.scenario.scenario import Scenario
from labrys.control.scenario.spec_file import read_project_defaults
from labrys.control.sim.native import requirements
from labrys.control.spec.spec import Spec
from labrys.control.systems.registry import faults_in_file_of

_CRASHES: Final = tuple(kind for kind in USUAL if fault_kind(kind).ends_process)


def survivable_kinds(spec: Spec) -> list[str]:
    """Return the kinds that a simulated test can inject, the most common ones first."""
    backend = Scenario(spec).backend
    has_signals = not backend.runs_programs or requirements.obstacle() is None
    return [
        kind
        for kind in promised_kinds(spec)
        if kind not in backend.refused_faults
        and (has_signals or not fault_kind(kind).needs_signals)
    ]


def promised_kinds(spec: Spec) -> list[str]:
    """Return the kinds that the system, its project and the test all allow, on any machine."""
    scenario, packages = Scenario(spec), packages_for(spec.system)
    listed = _of_project()
    named = scenario.system.survives_faults if listed is None else listed
    # Rarer kinds are added only if the system or its project lists them.
    by_default = [*USUAL, *(kind for kind in PASSING_FAILURES if kind in (named or ()))]
    stated = by_default if spec.variation_faults is None else spec.variation_faults
    wanted = [kind for kind in dict.fromkeys(stated) if listed is None or kind in listed]
    kinds = possible(wanted, SIM.env, spec.system, scenario.deployed_system)[0]
    return [kind for kind in kinds if packages[kind].nodes_min <= spec.nodes]


def how_to_leave_out(spec: Spec, struck: Collection[str]) -> str:
    """Return the line that settles whether a test has to survive these added kinds."""
    condition, unwanted = f"need not survive {' or '.join(struck)}", struck
    if {*struck} & {*_CRASHES} - {"power"} and _may_be_cache(spec):
        condition, unwanted = "may lose its data in a restart", _CRASHES
        if Scenario(spec).system.keeps_data_s == math.inf:
            condition += ", although it sets keeps_data_s = math.inf"
    kept = ", ".join(kind for kind in promised_kinds(spec) if kind not in unwanted)
    return f"if the system {condition}, put this line in the test: variation_faults: [{kept}]"


def doubtful_kinds(spec: Spec) -> set[str]:
    """Return the crashes through which a system has never promised to keep its data.

    A cache may be meant to lose everything in a kill, and a store that does not flush may be meant
    to lose its last writes in a power failure. A list of faults settles both questions. A system
    that keeps its data for ever is not a cache, and neither is one whose test already stops it.
    """
    if _has_list(spec):
        return set()
    may_be_cache = _may_be_cache(spec) and Scenario(spec).system.keeps_data_s != math.inf
    return ({*_CRASHES} if may_be_cache else {"power"}) - {*spec.fault_kinds}


def fair_options(spec: Spec, kind: str) -> dict[str, Any]:
    """Return the options with which a hunt injects a kind that the user has not asked for."""
    options: dict[str, Any] = {"optional": True} if spec.moves is None else {}  # Moves refuse it.
    if kind == "disk":
        options["modes"] = [fuse.ERROR, fuse.FULL, fuse.READONLY]
    if kind == "power" and Scenario(spec).backend.runs_programs:
        options["expire_s"] = volume.WRITEBACK_S
    return options


def _has_list(spec: Spec) -> bool:
    """Whether the user has listed the faults to survive. labrys writes `variation_faults`."""
    return _of_project() is not None or Scenario(spec).system.survives_faults is not None


def _may_be_cache(spec: Spec) -> bool:
    """Whether neither a list nor the test's own faults say that data outlasts a restart."""
    own = faults_in_file_of(spec.system)
    return not _has_list(spec) and not any(
        fault_kind(kind, is_own=kind in own).ends_process for kind in spec.fault_kinds
    )


def _of_project() -> list[str] | None:
    """Return the faults to which the settings of the project limit its tests, if they do."""
    with suppress(UsageError):
        if (faults := read_project_defaults()[1].get("faults")) is not None:
            return [*ALL, *faults] if "all" in faults else [*faults]
    return None
