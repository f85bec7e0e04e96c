"""Writes a spec as YAML."""

from typing import Any, Final

import msgspec
import yaml

from labrys.control.nemesis.timing.moves.moves import Move
from labrys.control.nemesis.timing.planned_fault import PlannedFault
from labrys.control.spec.project.project import project_defaults
from labrys.control.spec.project.secret_options import without_secrets
from labrys.control.spec.spec import KNOBS, Spec
from labrys.control.spec.yaml_file import in_one_line
from labrys.workloads.planned_operation import PlannedOperation

OPTIONAL: Final = (
    *("compose", "services", "attach", "no_invariants", "regression", "progress_within"),
    *("ports", "without", "moves", "fault_timing", "date", "capture_packets", "setup_seed"),
    *("native", *KNOBS, "fault_rounds", "pivots", "follow_leader", "roles", "availability"),
    *("preload", "variation_faults", "patient_timeout"),
)
"""The fields that `test.yaml` leaves out while they have their defaults."""


def to_yaml(spec: Spec) -> str:
    """Return the spec as the text of `test.yaml`."""
    spec = without_secrets(spec)
    fields = msgspec.to_builtins(spec)
    of_project = project_defaults()[1]
    for name in OPTIONAL:
        if getattr(spec, name) == getattr(Spec(), name) and name not in of_project:
            del fields[name]
    del fields["fault_plan"], fields["operations"]
    if isinstance(spec.moves, list):
        del fields["moves"]
    return yaml.safe_dump(fields, sort_keys=False) + lists_in_yaml(spec)


def lists_in_yaml(spec: Spec) -> str:
    """Return the lists of moves, faults and operations as in `test.yaml`, one entry per line."""
    text = ""
    moves = spec.moves if isinstance(spec.moves, list) else None
    lists = {"moves": moves, "fault_plan": spec.fault_plan or None, "operations": spec.operations}
    for name, entries in lists.items():
        if entries is not None:
            lines = [f"- {in_one_line(without_defaults(entry))}" for entry in entries]
            text += "\n".join([f"{name}:", *lines, ""]) if lines else f"{name}: []\n"
    return text


def without_defaults(entry: PlannedFault | PlannedOperation | Move) -> dict[str, Any]:
    if isinstance(entry, Move):
        return entry.given
    given: dict[str, Any] = msgspec.to_builtins(entry)
    return {name: value for name, value in given.items() if value not in ({}, None)}
