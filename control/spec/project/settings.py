"""Reads the settings of a project: `labrys.yaml`, or `[tool.labrys]` in pyproject.toml."""

import tomllib
from pathlib import Path
from typing import Any, Final

from labrys.checkers.formats.text_file import read_utf8
from labrys.control.errors import UsageError
from labrys.control.spec.yaml_file import YamlFile

YAML: Final = Path("labrys.yaml")
TOML: Final = Path("pyproject.toml")
KNOWN_BUGS: Final = "known_bugs"
"""The only setting that is not a field of a spec."""


def read_settings() -> tuple[str, dict[str, Any]]:
    """Return where the settings of the current folder are, and their unchecked values.

    Raises UsageError for a file that cannot be read, and if both files have settings.
    """
    if not TOML.is_file():
        return str(YAML), _in_yaml()
    try:
        content = tomllib.loads(read_utf8(TOML).decode())
    except (OSError, ValueError) as error:
        raise UsageError(f"{TOML}: cannot be read: {error}") from error
    except RecursionError as error:
        raise UsageError(f"{TOML}: nested too deeply") from error
    fields = content.get("tool", {}).get("labrys")
    if fields is None:
        return str(YAML), _in_yaml()
    if YAML.exists():
        raise UsageError(f"{YAML}, {TOML}: both have defaults for labrys; use only one of them")
    return f"[tool.labrys] in {TOML}", fields


def _in_yaml() -> dict[str, Any]:
    if not YAML.is_file():
        return {}
    file = YamlFile(YAML, "defaults")
    fields = {} if file.content is None else file.content  # It may have only comments.
    if not isinstance(fields, dict):
        raise UsageError(
            f"{YAML}: expected spec fields such as 'nodes: 3', not {fields!r:.80}{file.hint()}"
        )
    return fields
