"""Keeps credentials out of stored specs and re-run commands, in a way that can be undone.

A credential from the environment is written as a label with the name of its variable. One that was
only typed as an option gets a made-up variable name, under which this machine remembers it outside
the runs directory. So a run replays here, and anywhere else once that variable is set.
"""

import hashlib
import os
import re
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, Final, TypeVar

import msgspec

from labrys.control._secrets import masking
from labrys.control._secrets.credentials import credentials_in, is_distinctive
from labrys.control._secrets.sources import learn_environment
from labrys.control.errors import UsageError
from labrys.control.spec._project import places
from labrys.control.spec._project.tested import checkout_around

_Spec = TypeVar("_Spec", bound=msgspec.Struct)
_WITH_VALUES: Final = (*places.OPTIONS, "faults", "fault_plan", "operations", "moves")
_PUBLIC: Final = ("name", "system", "workload", "compose", "services", "roles", "bug")
_VARIABLE: Final = re.compile(r"\[masked:([A-Za-z_]\w*)(?:#\d+)?\]")
_DIGITS: Final = 4
"""Enough to tell the values of one option apart, too few to confirm a guessed password."""

may_remember = True
"""False on a worker, which keeps nothing of a hunt."""


def with_secrets(spec: _Spec) -> _Spec:
    """Return a spec with credentials in place of their labels, and mask them from now on."""
    fields = msgspec.structs.asdict(spec)
    masking.keep_visible(" ".join(str(fields[name]) for name in _PUBLIC))
    folders = [file.absolute().parent for _, file, _ in places.named_files(fields)]
    learn_environment(*folders, *filter(None, map(checkout_around, folders)))
    for name in _missing(spec):
        if value := os.environ.get(name) or _remembered(name):
            masking.learn_value(name, value)
    spec = _changed(spec, masking.Masker().restored, lambda text: masking.MARK in text)
    for field in (*places.OPTIONS, "faults"):
        for name, value in _options_in(field, getattr(spec, field)):
            _learn_option(name, value)
    return spec


def without_secrets(spec: _Spec) -> _Spec:
    """Return a spec as it may be stored or printed."""
    return _changed(
        spec, lambda data: masking.with_strings(data, masking.with_labels), masking.has_known
    )


def assert_has_secrets(spec: msgspec.Struct) -> None:
    """Raise UsageError if a spec has a label whose value this machine does not know."""
    for name in _missing(spec, places.OPTIONS):
        raise UsageError(
            f"the test needs a secret that its spec does not store, [masked:{name}]; set the "
            f"environment variable {name} to its value"
        )


def _missing(spec: msgspec.Struct, fields: tuple[str, ...] = _WITH_VALUES) -> list[str]:
    """Return the variables that a spec has labels of, but whose values are unknown."""
    text = repr([getattr(spec, field) for field in fields])
    return _VARIABLE.findall(masking.Masker().restored(text)) if masking.MARK in text else []


def _changed(
    spec: _Spec, change: Callable[[Any], Any], is_affected: Callable[[str], bool]
) -> _Spec:
    affected = [field for field in _WITH_VALUES if is_affected(repr(getattr(spec, field)))]
    changed = {field: change(msgspec.to_builtins(getattr(spec, field))) for field in affected}
    typed = msgspec.convert(changed, type(spec))
    return msgspec.structs.replace(spec, **{field: getattr(typed, field) for field in affected})


def _options_in(name: str, value: object) -> Iterator[tuple[str, str]]:
    if isinstance(value, str):
        yield name, value
    elif isinstance(value, Mapping):
        for inner, its in value.items():
            yield from _options_in(str(inner), its)
    elif isinstance(value, list):
        for each in value:
            yield from _options_in(name, each)


def _learn_option(name: str, value: str) -> None:
    for credential in credentials_in(name, value):
        _learn(name, credential)
    # What only its context gives away would be masked in the re-run command for good.
    if masking.masked(shown := f"{name}={masking.with_labels(value)}") != shown:
        _learn(name, value)


def _learn(option: str, value: str) -> None:
    if not is_distinctive(value) or masking.MARK in value or masking.is_known(value):
        return
    digits = hashlib.sha256(value.encode(errors="replace")).hexdigest()[:_DIGITS]
    name = re.sub(r"\W", "_", f"LABRYS_{option}_{digits}", flags=re.ASCII).upper()
    masking.learn_value(name, value)
    if may_remember:
        with suppress(OSError, RuntimeError, UnicodeError):  # a replay will ask for the variable
            _folder().mkdir(mode=0o700, parents=True, exist_ok=True)
            (_folder() / name).touch(mode=0o600)
            if _remembered(name) != value:
                (_folder() / name).write_text(value)


def _remembered(name: str) -> str | None:
    with suppress(OSError, RuntimeError, UnicodeError):
        return (_folder() / name).read_text()
    return None


def _folder() -> Path:
    """Not in the cache, which CI systems upload."""
    return Path(os.environ.get("XDG_STATE_HOME") or Path.home() / ".local/state", "labrys/secrets")
