"""Adds the file and line to an error about a field that was written in a file.

`resolve` does not know where a value came from, so its errors begin with the field or its flag.
"""

import re
from collections.abc import Collection, Mapping
from pathlib import Path
from typing import Any, Final

from labrys.control.spec.project.defaults import defaults_for
from labrys.control.spec.project.project import defaults_file, project_defaults
from labrys.control.spec.spec import FLAGS
from labrys.control.spec.yaml_file import YamlFile

_FIELD_OF: Final = {
    **{field: field for field in FLAGS},
    **{flag: field for field, flag in FLAGS.items()},
}
"""The field that an error is about, by the first word of the error."""

_MERGED: Final = ("workload_options", "system_options", "roles")
"""The fields whose flags add keys to the mapping in a spec file instead of replacing it."""


def field_of(problem: str) -> tuple[str, str]:
    """Return the field that an error is about, or "", and the error without a bare field name."""
    subject, _, rest = problem.partition(":")
    field = _FIELD_OF.get(subject.split(" ")[0].removesuffix(","), "")
    return field, rest.strip() if subject in _FIELD_OF and rest else problem


def with_origin(
    problem: str, spec_file: Path | None, flags: Mapping[str, Any], *, unused: Collection[str] = ()
) -> str:
    """Return the error with the line in the spec file or project defaults that caused it.

    `flags` has the fields that the command line sets; an error about them is returned unchanged.
    `unused` names project defaults that the command ignores. Raises UsageError for a bad file.
    """
    field, rest = field_of(problem)
    if not field or (spec_file and not spec_file.is_file()):  # a pipe cannot be read again
        return problem
    if field in flags and (field not in _MERGED or _steps(flags[field], rest)):
        return problem
    spec = YamlFile(spec_file, "spec") if spec_file else None
    written = spec.content if spec and isinstance(spec.content, dict) else {}
    defaults = defaults_for({**written, **flags}, project_defaults()[1], but=unused)
    fields = defaults | written
    # `resolve` moves options that only the system has out of the workload options.
    if field == "system_options" and not _steps(fields.get(field), rest):
        if _steps(flags.get("workload_options"), rest):
            return problem
        if _steps(fields.get("workload_options"), rest):
            field = "workload_options"
    steps = _steps(fields.get(field), rest)
    if field not in fields or (field in flags and not steps):
        return problem
    file = spec if spec and field in written else defaults_file()
    text = re.sub(r"^[\w-]+", field, problem)
    return f"{file.where(field, *steps)}: {text}{file.hint(field, *steps)}"


def _steps(value: Any, problem: str) -> tuple[str | int, ...]:
    """Return the keys and positions that lead to the part of `value` that an error names."""
    if not isinstance(value, dict | list):
        return ()
    # Suggestions and lists of valid names follow the semicolon.
    complaint = problem.partition(";")[0]
    parts = value.items() if isinstance(value, dict) else enumerate(value)
    names = [(step, str(step) if isinstance(value, dict) else part) for step, part in parts]
    words = [(step, name) for step, name in names if isinstance(name, str)]
    quoted = [step for step, name in words if repr(name) in complaint]
    bare = [
        step for step, name in words if re.search(rf"(?<!\S){re.escape(name)}(?![\w-])", complaint)
    ]
    for step in (*quoted, *bare):
        return (step, *_steps(value[step], problem))
    return ()
