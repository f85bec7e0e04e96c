"""What all these workloads have in common."""

import re
from collections.abc import Sequence
from typing import Any

import msgspec

from labrys.checkers.checker import Checker
from labrys.checkers.op import Op
from labrys.checkers.run.answers import Answers


class NoOptions(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Of a workload without any."""


def form_of_answers(options: Any) -> Sequence[Checker]:
    """Return the checker for what the client finds; see `Workload.also_checked`."""
    return [Answers()]


def assert_no_key(op: Op) -> None:
    """Raise ValueError for an op with a key: a program has only one set, counter or generator."""
    if op.key is not None:
        raise ValueError(f"key {op.key!r}: this workload has no keys; omit the key")


def assert_at_least_one(options: msgspec.Struct, *names: str) -> None:
    """Raise ValueError if one of these options is 0 or less."""
    for name in names:
        if (count := getattr(options, name)) < 1:
            raise ValueError(f"{name} must be at least 1, not {count}")


def number_of(key: Any, letter: str) -> int:
    """Return a key as programs get it: 3 for `k3`. Raises ValueError for any other form."""
    if not isinstance(key, str) or not re.fullmatch(f"{letter}(0|[1-9][0-9]*)", key):
        raise ValueError(
            f"key {key!r}: must be {letter}0, {letter}1, ...; nodes receive only the number"
        )
    return int(key[1:])
