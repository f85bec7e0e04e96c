"""The short form for faults, as for `--faults`: `kill:all+leader,partition`.

A fault may be followed by its targets or shapes. For other options there is a YAML mapping on one
line. In a file faults may have either form, or be a list.
"""

import shlex
from contextlib import suppress
from typing import Any, Final

import msgspec

from labrys.checkers.fault_kinds import ALL
from labrys.control.errors import UsageError
from labrys.control.nemesis.aimed import TargetedFault
from labrys.control.nemesis.registry import PACKAGES
from labrys.control.spec.yaml_file import in_one_line, yaml_value

_OPTIONS_OF_WORDS: Final = ("targets", "modes", "at")


def parse_faults_notation(text: str, where: str) -> Any:
    """Return the `faults` of a spec: a list or a mapping. `none` is an empty list, `all` stays a
    word.

    Raises UsageError that begins with `where`; the kinds are checked with the spec, whose system
    may have some of its own.
    """
    if text.lstrip().startswith("{"):
        return yaml_value(text, where)
    words = [word.strip() for word in text.split(",")]
    words = [word for word in words if word and word != "none"]
    if not any(":" in word for word in words):
        return words
    faults: dict[str, Any] = {}
    for word in words:
        kind, colon, choices = word.partition(":")
        if kind in faults:
            raise UsageError(f"{where}: {kind!r} is listed twice; write {kind}:CHOICE+CHOICE")
        faults[kind] = {_choices_of(kind): choices.split("+")} if colon else {}
    _assert_in_place(faults, where)
    return faults


def _assert_in_place(faults: dict[str, dict[str, list[str]]], where: str) -> None:
    """Raise UsageError, with the right notation, if a word after a colon is a choice of another
    option, such as a target after `disk:`."""
    right: dict[str, dict[str, list[str]]] = {}
    said = []
    for kind, given in faults.items():
        right[kind] = {}
        for option, words in given.items():
            for word in words:
                place = _option_of(kind, option, word)
                right[kind].setdefault(place, []).append(word)
                if place != option:
                    said.append(
                        f"{kind}:{word}: {word!r} belongs in the option `{place}`, not in "
                        f"`{option}`"
                    )
    if said:
        raise UsageError(f"{where}: {'; '.join(said)}; write {shlex.quote(in_one_line(right))}")


def _option_of(kind: str, option: str, word: str) -> str:
    """Return the option that has `word` among its choices; `option` if it has, or if none has."""
    if kind in PACKAGES:
        for name in (option, *_OPTIONS_OF_WORDS):
            with suppress(UsageError, msgspec.ValidationError):
                msgspec.convert({name: [word]}, PACKAGES[kind].options_type).check(None)
                return name
    return option


def faults_notation(faults: list[str] | dict[str, dict[str, Any]]) -> str:
    """Return `faults` in the short form if that is possible; no faults are an empty string."""
    if isinstance(faults, list):
        return "all" if faults == ALL else ",".join(faults)
    words = []
    for kind, options in faults.items():
        chosen = options.get(_choices_of(kind), [])
        are_words = isinstance(chosen, list) and all(isinstance(one, str) for one in chosen)
        if not are_words or len(options) > bool(chosen):
            return in_one_line(faults)
        words.append(f"{kind}:{'+'.join(chosen)}" if chosen else kind)
    return ",".join(words)


def _choices_of(kind: str) -> str:
    """Return the option that follows a kind after the colon; users' own faults have targets."""
    return PACKAGES[kind].choices if kind in PACKAGES else TargetedFault.choices
