"""Writes a failing test as a file for people, and says how to keep it."""

import os
import shlex
from collections.abc import Collection
from contextlib import suppress
from itertools import count
from pathlib import Path
from typing import Final

import msgspec
import yaml

from labrys.control.base.secrets.masking import masked
from labrys.control.base.stored_file import release_comment
from labrys.control.errors import UsageError
from labrys.control.experiments.regression.survivable import promised_kinds
from labrys.control.experiments.shrinking.size import Size
from labrys.control.judging.failures.conclusion import from_current_folder
from labrys.control.judging.failures.names import Failure
from labrys.control.report.labels import one_line
from labrys.control.scenario.resolve import resolve
from labrys.control.spec.compose.model import as_named, each_of
from labrys.control.spec.project.project import project_defaults
from labrys.control.spec.project.secret_options import without_secrets
from labrys.control.spec.spec import Spec, folder_name
from labrys.control.spec.writing import lists_in_yaml
from labrys.control.systems.user_code.file_names import as_typed

_KEPT_IN: Final = Path("regressions")
"""The generated nightly suite runs the tests in this folder."""


def keep_command(file: Path, failure: Failure) -> str:
    """Return the command that copies a test into the project, without replacing another."""
    name = folder_name("-".join(failure.name.split(":")[-2:]))
    paths = (_KEPT_IN / f"{name}{f'-{number}' * (number > 1)}.yaml" for number in count(1))
    free = next(path for path in paths if not os.path.lexists(path))
    return f"mkdir -p {_KEPT_IN} && {shlex.join(['cp', from_current_folder(file), str(free)])}"


def in_yaml(spec: Spec, failure: Failure, size: Size, lines: list[str]) -> str:
    """Return the spec as a regression test for people: the story as comments, then the fields that
    are not defaults. Paths below this folder are relative, so that it works on other machines."""
    stated = _fields_to_state(spec) - {"variation_faults"}
    varied = _variations_line(spec) if spec.regression else ""
    paths = {
        field: as_named([*map(as_typed, each_of(getattr(spec, field)))])
        for field in ("system", "workload", "compose")
    }
    spec = msgspec.structs.replace(without_secrets(spec), **paths)
    in_lists = {"operations": spec.operations is not None, "fault_plan": bool(spec.fault_plan)}
    in_lists["moves"] = isinstance(spec.moves, list)
    fields = {
        name: value
        for name, value in msgspec.to_builtins(spec).items()
        if name in stated and not in_lists.get(name)
    }
    head = [f"{failure}", f"{size}", "", *lines]
    comments = "".join(f"# {one_line(line)}".rstrip() + "\n" for line in head)
    settings = yaml.safe_dump(fields, sort_keys=False) + varied
    return masked(comments) + release_comment() + settings + lists_in_yaml(spec)


def _variations_line(spec: Spec) -> str:
    """List the faults that variations add today, so that a later release adds no others."""
    kinds = promised_kinds(spec) if spec.variation_faults is None else spec.variation_faults
    return f"variation_faults: [{', '.join(kinds)}]\n"


def _fields_to_state(spec: Spec) -> set[str]:
    """Return the fields without which a file would state another test.

    A field that is left out does not always get its default: the project may set it, and the
    system chooses its own workload and number of nodes.
    """
    fields, default = msgspec.to_builtins(spec), msgspec.to_builtins(Spec())
    of_project = project_defaults()[1]
    plain = [name for name in fields if fields[name] == default[name] and name not in of_project]

    def is_same_without(names: Collection[str]) -> bool:
        with suppress(UsageError):
            return resolve({name: fields[name] for name in fields if name not in names}) == spec
        return False

    if is_same_without(plain):
        return {*fields} - {*plain}
    left_out: list[str] = []
    for name in plain:
        if is_same_without([*left_out, name]):
            left_out.append(name)
    return {*fields} - {*left_out}
