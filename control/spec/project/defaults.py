"""Which defaults of the project a test gets, whichever command starts it."""

from collections.abc import Collection, Mapping
from typing import Any

from labrys.control.environments.backends import backend_of
from labrys.control.spec.project.secret_options import fields_without_secrets, learn_options
from labrys.control.spec.yaml_file import in_one_line


def defaults_for(
    fields: Mapping[str, Any], defaults: Mapping[str, Any], *, but: Collection[str] = ()
) -> dict[str, Any]:
    """Return the defaults that `fields` neither set nor replace in another way."""
    replaced = {*fields, *but}
    if fields.get("fault_plan"):
        replaced.add("faults")
    if "faults" in fields:
        replaced.add("fault_plan")
    if "env" in fields and not backend_of(str(fields["env"])).uses_hosts:
        replaced.add("hosts")
    return {name: value for name, value in defaults.items() if name not in replaced}


def defaults_line(where: str, used: Mapping[str, Any]) -> str:
    """Return the line that says which defaults are used."""
    learn_options(used)  # no spec has been resolved yet
    return f"defaults from {where}: {in_one_line(fields_without_secrets(used))[1:-1]}"
