"""Reads the fields of a spec from its file, or from the project's defaults."""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import msgspec

from labrys.checkers.fault_kinds import KINDS
from labrys.control.base.choices import check_choice
from labrys.control.base.stored_file import is_stored_run
from labrys.control.errors import UsageError
from labrys.control.nemesis.timing.moves.moves import Move
from labrys.control.scenario import placement
from labrys.control.spec.duration import parse_duration
from labrys.control.spec.faults_notation import parse_faults_notation
from labrys.control.spec.project import places, trust
from labrys.control.spec.project.project import FieldsFile, defaults_file, project_defaults
from labrys.control.spec.spec import Spec
from labrys.control.spec.yaml_file import YamlFile
from labrys.control.systems.registry import (
    faults_in_file_of,
)
from labrys.control.systems.user_code import file_names
from labrys.workloads import option_error
from labrys.workloads.booleans import with_booleans


def read_spec(path: Path, *, replaced: Mapping[str, Any] = {}) -> dict[str, Any]:
    """Return the fields that a spec file sets. Raises UsageError naming file and line.

    The spec of a run works from everywhere: its files are looked for where the project is now, and
    then among those that the run keeps. Its code must be the user's, except for the files and
    options that the fields in `replaced` override.
    """
    fields = places.in_project(as_written(path), path)
    fields |= places.in_sources(places.missing(fields), path.parent)
    if trust.is_in_run(path):
        trust.assert_may_start(_without(fields, replaced), path.parent)
    return fields


def _without(fields: Mapping[str, Any], replaced: Mapping[str, Any]) -> dict[str, Any]:
    left = {field: value for field, value in fields.items() if field not in replaced}
    for field in replaced.keys() & fields.keys() & {*places.OPTIONS}:
        left[field] = {
            key: each for key, each in fields[field].items() if key not in replaced[field]
        }
    return left


def as_written(path: Path) -> dict[str, Any]:
    """Do the same without looking for its files."""
    file = YamlFile(path, "spec")
    fields = file.content
    if isinstance(fields, list):
        raise UsageError(
            f"{path}: a spec must be a mapping such as 'workload: register', not a list; pass a "
            f"list of faults to --fault-plan{file.hint()}"
        )
    if not isinstance(fields, dict):
        raise UsageError(
            f"{path}: a spec must be a mapping such as 'workload: register', not "
            f"{fields!r:.80}{file.hint()}"
        )
    return _checked(fields, file)


def read_project_defaults() -> tuple[str, dict[str, Any]]:
    """Return where this project's defaults are, and the fields that they set. Raises UsageError."""
    where, fields = project_defaults()
    if fields and is_stored_run(Path.cwd()):
        trust.assert_may_start(fields, Path.cwd())
    return where, _checked(dict(fields), defaults_file())


def _checked(fields: dict[str, Any], file: FieldsFile) -> dict[str, Any]:
    """Return the fields with faults as in a spec. Raises UsageError that says where."""
    for key in map(str, fields):
        with _about(file, key):
            check_choice("key", key, Spec.__struct_fields__)
    if isinstance(short := fields.get("faults"), str):
        with _about(file, "faults"):
            fields["faults"] = parse_faults_notation(short, "faults")
            # The file of a system may have faults of its own.
            if not file_names.is_file(str(fields.get("system"))):
                own = faults_in_file_of(str(fields.get("system")))
                for kind in fields["faults"]:
                    check_choice("fault", kind, ("all", *KINDS, *own), where="faults")
    if isinstance(time_limit := fields.get("time_limit"), str):
        with _about(file, "time_limit"):
            fields["time_limit"] = parse_duration(time_limit, "time_limit:")
    fields = with_booleans(fields, Spec)
    if isinstance(moves := fields.get("moves"), list):
        fields["moves"] = [
            with_booleans(move, Move) if isinstance(move, dict) else move for move in moves
        ]
    for key, value in fields.items():
        with _about(file, key):
            try:
                if not (key == "concurrency" and placement.clients_per_node(value)):
                    msgspec.convert({key: value}, Spec)
            except msgspec.ValidationError as error:
                raise UsageError(option_error.describe(error, Spec)) from error
    return fields


@contextmanager
def _about(file: FieldsFile, key: str) -> Iterator[None]:
    """Add the file and line of `key` to a UsageError."""
    try:
        yield
    except UsageError as error:
        raise UsageError(f"{file.where(key)}: {error}{file.hint(key)}") from error
