"""Reads the fields of a configuration file, with the usual library for its format."""

import json
from collections.abc import Callable, Iterator, Mapping
from typing import Final

from labrys.control.base.secrets.env_file import decoded


def _toml(text: str) -> object:
    import tomllib

    return tomllib.loads(text)


def _yaml(text: str) -> object:
    import yaml

    return [*yaml.load_all(text, yaml.BaseLoader)]  # It keeps every value as text, with any tag.


def _ini(text: str) -> object:
    """Many such files have no sections, or names without values."""
    from configparser import RawConfigParser

    parser = RawConfigParser(strict=False, allow_no_value=True)
    parser.read_string(f"[DEFAULT]\n{text}")
    fields = ((name, value or "") for part in parser.values() for name, value in part.items())
    # Programs differ in whether quotes belong to the value.
    return [{name: [value, value.strip("\"'")]} for name, value in fields]


READERS: Final[Mapping[str, Callable[[str], object]]] = {
    ".json": json.loads,
    ".toml": _toml,
    **dict.fromkeys((".yaml", ".yml"), _yaml),
    **dict.fromkeys((".ini", ".cfg", ".cnf", ".conf", ".properties"), _ini),
}
"""By suffix."""


def fields_of(suffix: str, content: bytes) -> Iterator[tuple[str, str]]:
    """Yield each value with the name of its field; nothing if the file has another format."""
    try:
        waiting: list[tuple[str, object]] = [("", READERS[suffix](decoded(content)))]
    except Exception:  # Each library has its own errors, and the program will report them.
        return
    seen: set[int] = set()  # YAML's aliases can repeat a part billions of times.
    for name, value in waiting:  # which grows
        if isinstance(value, dict | list) and id(value) not in seen:
            seen.add(id(value))
            waiting += value.items() if isinstance(value, dict) else [(name, it) for it in value]
        elif type(value) in (str, int):
            yield name, str(value)
