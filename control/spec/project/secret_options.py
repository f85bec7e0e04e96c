"""Keeps credentials out of stored specs and re-run commands, in a way that can be undone.

A credential from the environment is written as a label with the name of its variable. One that was
only typed as an option gets a made-up variable name, under which this machine remembers it outside
the runs directory. So a run replays here, and anywhere else once that variable is set.

A value that merely looks like a credential is stored as it is, so that the spec runs anywhere.
"""

import hashlib
import os
import re
import shlex
import sys
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, Final, TypeVar

import msgspec

from labrys.control.base.secrets import masking
from labrys.control.base.secrets.credentials import credentials_in, is_distinctive, is_setting
from labrys.control.base.secrets.sources import learn_environment, learn_own_code
from labrys.control.errors import UsageError
from labrys.control.spec.project import places
from labrys.control.spec.project.tested import checkout_around
from labrys.control.systems.user_code import own_file

_Spec = TypeVar("_Spec", bound=msgspec.Struct)
_WITH_VALUES: Final = (*places.OPTIONS, "faults", "fault_plan", "operations", "moves")
_PUBLIC: Final = ("name", "system", "workload", "compose", "services", "roles", "bug")
VARIABLE: Final = re.compile(r"\[masked:([A-Za-z_]\w*)(?:#\d+)?\]")
_DIGITS: Final = 4
"""Enough to tell the values of one option apart, too few to confirm a guessed password."""

may_remember = True
"""False on a worker, which keeps nothing of a hunt."""
typed: dict[str, str] = {}
"""The typed credentials by their variables, for a child process if they cannot be remembered."""


def with_secrets(spec: _Spec) -> _Spec:
    """Return a spec with credentials in place of their labels, and mask them from now on."""
    fields = msgspec.structs.asdict(spec)
    masking.keep_visible(" ".join(str(fields[name]) for name in _PUBLIC))
    files = [file.absolute() for _, file, _ in places.named_files(fields)]
    folders = [file.parent for file in files]
    learn_environment(*folders, *filter(None, map(checkout_around, folders)))
    code = [file for file in files if file.suffix == ".py"]
    learn_own_code(code, {path for file in code for path in own_file.read.get(str(file), ())})
    for name in _missing(spec):
        if value := os.environ.get(name) or _remembered(name):
            masking.learn_value(name, value)
    spec = _changed(spec, masking.Masker().restored, lambda text: masking.MARK in text)
    learn_options(msgspec.structs.asdict(spec))
    return spec


def learn_options(fields: Mapping[str, Any]) -> None:
    """Mask the credentials among the options in these fields of a spec from now on."""
    given = [(field, fields.get(field)) for field in (*places.OPTIONS, "faults")]
    plan = msgspec.to_builtins(fields.get("fault_plan") or [])
    given += [("faults", fault.get("options")) for fault in plan]
    for field, options in given:
        for name, value in _options_in(field, options):
            _learn_option(name, value)


def fields_without_secrets(fields: Mapping[str, Any]) -> dict[str, Any]:
    """Return fields of a spec, in the form of a file, as they may be stored or printed."""
    return {
        field: masking.with_strings(value, masking.with_labels) if field in _WITH_VALUES else value
        for field, value in fields.items()
    }


def without_secrets(spec: _Spec) -> _Spec:
    """Return a spec as it may be stored or printed."""
    return _changed(
        spec, lambda data: masking.with_strings(data, masking.with_labels), masking.has_known
    )


def assert_has_secrets(spec: msgspec.Struct) -> None:
    """Raise UsageError if a spec has a label whose value this machine does not know."""
    for name in _missing(spec):
        raise UsageError(
            f"the test needs a secret that its spec does not store, [masked:{name}]; set the "
            f"environment variable {name} to its value"
        )


def _missing(spec: msgspec.Struct) -> list[str]:
    """Return the variables that a spec has labels of, but whose values are unknown."""
    text = repr([getattr(spec, field) for field in _WITH_VALUES])
    return VARIABLE.findall(masking.Masker().restored(text)) if masking.MARK in text else []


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
    if is_setting(name, value):
        return
    for credential in credentials_in(name, value):
        _learn(name, credential)
    # What only its context gives away would be masked in the re-run command for good.
    if masking.masked(shown := f"{name}={masking.with_labels(value)}") != shown:
        _learn(name, value)


def _learn(option: str, value: str) -> None:
    if not is_distinctive(value) or masking.MARK in value:
        return
    if masking.is_known(value) or masking.is_public(value):
        return
    digits = hashlib.sha256(value.encode(errors="replace")).hexdigest()[:_DIGITS]
    name = re.sub(r"\W", "_", f"LABRYS_{option}_{digits}", flags=re.ASCII).upper()
    masking.learn_value(name, value)
    typed[name] = value
    if may_remember:
        with suppress(OSError, RuntimeError, UnicodeError):  # a replay will ask for the variable
            _remember(option, name, value)


def _remember(option: str, name: str, value: str) -> None:
    file = _folder() / name
    file.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    file.touch(mode=0o600)
    if _remembered(name) != value:
        file.write_text(value)
        print(
            f"note: the option {option} has a secret, which runs store as [masked:{name}]. labrys "
            f"remembers it for replays in {file}; to remove it: rm {shlex.quote(str(file))}",
            file=sys.stderr,
        )


def _remembered(name: str) -> str | None:
    with suppress(OSError, RuntimeError, UnicodeError):
        return (_folder() / name).read_text()
    return None


def _folder() -> Path:
    """Not in the cache, which CI systems upload."""
    return Path(os.environ.get("XDG_STATE_HOME") or Path.home() / ".local/state", "labrys/secrets")
