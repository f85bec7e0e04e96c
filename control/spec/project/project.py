"""Defaults for the tests of a project: `labrys.yaml`, or `[tool.labrys]` in pyproject.toml."""

import re
from typing import Any, Protocol

from labrys.checkers.formats.text_file import read_utf8
from labrys.control.spec.project.settings import KNOWN_BUGS, TOML, YAML, read_settings
from labrys.control.spec.yaml_file import YamlFile


class FieldsFile(Protocol):
    """A file that sets fields of a spec, for error messages."""

    def where(self, *steps: str | int) -> str:
        """Return the file and line of the part with these keys and positions."""

    def hint(self, *steps: str | int) -> str:
        """Return the text to append to an error about this part, which may be empty."""


def defaults_file() -> FieldsFile:
    """Return the file with the defaults, once `project_defaults` has read them without error."""
    return YamlFile(YAML, "defaults") if YAML.is_file() else _TomlFile()


def project_defaults() -> tuple[str, dict[str, Any]]:
    """Return where the defaults are and what they set, unchecked; in the current folder.

    Raises UsageError for a file that cannot be read, and if both files have some.
    """
    where, settings = read_settings()
    return where, {name: value for name, value in settings.items() if name != KNOWN_BUGS}


class _TomlFile:
    """Finds fields by searching the text, because tomllib does not report positions."""

    def where(self, *steps: str | int) -> str:
        key, table = re.escape(str(steps[0])), ""
        for number, line in enumerate(read_utf8(TOML).decode().split("\n"), 1):
            if header := re.match(r"\s*\[+([\w.-]+)\]", line):
                table = header[1]
            is_key = table == "tool.labrys" and re.match(rf"\s*{key}\s*[=.]", line)
            if is_key or re.match(rf"tool\.labrys\.{key}(\.|$)", table):
                return f"{TOML}:{number}"
        return f"[tool.labrys] in {TOML}"

    def hint(self, *steps: str | int) -> str:
        return ""
