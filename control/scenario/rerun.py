"""The command that runs a test again, and the name that it need not give."""

import shlex
from typing import Final

import msgspec

from labrys.checkers.fault_kinds import ALL
from labrys.control.base.secrets.masking import Masker, with_labels
from labrys.control.environments.backends import backend_of
from labrys.control.scenario import roles as _roles
from labrys.control.spec.compose import model as compose_model
from labrys.control.spec.faults_notation import faults_notation
from labrys.control.spec.project import places
from labrys.control.spec.project.project import project_defaults
from labrys.control.spec.project.secret_options import without_secrets
from labrys.control.spec.spec import FLAGS, MAELSTROM, Spec, folder_name
from labrys.control.spec.writing import OPTIONAL, without_defaults
from labrys.control.spec.yaml_file import in_one_line
from labrys.control.systems.user_code import file_names
from labrys.control.systems.user_code.file_names import short_name

OPERATIONS_TOLD_MAX = 30
"""A longer list of operations does not go into a command line."""


def default_name(spec: Spec) -> str:
    """Return a name for a test: workload, bug, faults."""
    kinds = ["all"] if {*spec.fault_kinds} == {*ALL} else spec.fault_kinds
    goes_without_saying = spec.system == Spec().system or (
        spec.workload.startswith(f"{MAELSTROM}-") and spec.system == MAELSTROM
    )
    own = [] if goes_without_saying else [short_name(spec.system)]
    parts = [*own, short_name(spec.workload), *([spec.bug] if spec.bug else []), *kinds]
    return folder_name("-".join(parts))


_ONLY_SET: Final = (*OPTIONAL, "bug", "system_options", "workload_options", "faults_at_once")
"""The fields that a flag can set, but not empty again."""


def rerun_command(spec: Spec, saved_as: str = "test.yaml", *, after_violation: bool = False) -> str:
    """Return the shell command that runs this test again.

    It uses the spec's file for a list that is too long for a command line, if no flag can take back
    a default of the project, or if masking would damage the command. With `after_violation` the
    test continues after a violation, as this one did.
    """
    spec = without_secrets(spec)
    ending = ["--to-the-end"] if after_violation else []
    from_file = shlex.join(["labrys", "test", saved_as, *ending])
    of_project = project_defaults()[1]
    is_taken_back = any(of_project.get(name) and not getattr(spec, name) for name in _ONLY_SET)
    if (
        is_taken_back
        or len(spec.operations or ()) > OPERATIONS_TOLD_MAX
        or isinstance(spec.moves, list)
    ):
        return from_file
    implied = msgspec.structs.asdict(Spec(name=default_name(spec)))
    for field in of_project:
        if field not in (*_ONLY_SET, "hosts", "fault_plan"):  # --env and --faults replace the last
            implied[field] = None
    if of_project.get("fault_plan") and not spec.fault_plan:
        implied["faults"] = None
    if spec.services:
        is_simulated = backend_of(spec.env).is_simulated
        implied |= {"env": None if is_simulated else spec.env, "nodes": spec.nodes}
    if spec.roles:
        implied["nodes"] = spec.nodes
    words = ["labrys", "test"]
    for field, flag in FLAGS.items():
        value = getattr(spec, field)
        if value in (None, implied[field]):
            continue
        if field == "faults":
            value = faults_notation(value) or "none"
        elif field in ("fault_plan", "operations"):
            value = in_one_line([without_defaults(entry) for entry in value])
        elif field in ("workload_options", "system_options"):
            words += [
                word
                for key, option in value.items()
                for word in (flag, f"{key}={in_one_line(option)}")
            ]
            continue
        elif field == "variation_faults":
            value = ",".join(value) or "none"
        elif field == "roles":
            value = _roles.notation(value)
        elif field in ("hosts", "services", "ports", "without"):
            value = ",".join(map(str, value))
        elif field in places.FILES:
            for file in compose_model.each_of(value):
                words += [flag, file_names.as_typed(file)]
            continue
        elif value is True:
            words.append(flag)
            continue
        elif isinstance(value, float):
            value = int(value) if value.is_integer() else value  # `str` keeps every digit
        words += [flag, str(value)]
    command = shlex.join([*words, *ending])
    return command if Masker().value(command) == with_labels(command) else from_file
