"""The names that Elle and Adya give to levels: which are ours, and which are only near one."""

from typing import Final

from labrys.checkers.transactions.levels import LEVELS, STRONGEST

_SYNONYMS: Final = {
    "strong-serializable": STRONGEST,
    "conflict-serializable": "serializable",
    "pl-1": "read-uncommitted",
    "pl-2": "read-committed",
    "pl-2.99": "repeatable-read",
    "pl-si": "snapshot-isolation",
    "pl-3": "serializable",
    "pl-ss": STRONGEST,
    "strong-session-pl-1": "strong-session-read-uncommitted",
    "strong-session-pl-2": "strong-session-read-committed",
    "strong-pl-1": "strong-read-uncommitted",
    "strong-pl-2": "strong-read-committed",
}

_NEAREST: Final = {
    name: nearest
    for names, nearest in {
        "cursor-stability pl-cs": ("read-committed", "repeatable-read"),
        "monotonic-atomic-view": ("read-committed", "read-atomic"),
        "monotonic-view pl-2l monotonic-snapshot-read pl-msr consistent-view pl-2+ "
        "forward-consistent-view pl-fcv": ("read-committed", "snapshot-isolation"),
        "causal-cerone": ("read-atomic", "causal"),
        "update-atomic parallel-snapshot-isolation prefix": ("read-atomic", "snapshot-isolation"),
        "update-serializable pl-3u": ("read-committed", "serializable"),
        "view-serializable 1sr": ("serializable",),
        "session-serializable sequential": ("strong-session-serializable",),
        "linearizable": (STRONGEST,),
        "pram monotonic-reads monotonic-writes read-your-writes writes-follow-reads": (
            "strong-session-read-atomic",
            "causal",
        ),
    }.items()
    for name in names.split()
}
"""Levels that are not checked. Of two nearest ones, the weaker is first."""


def level_named(name: str) -> str:
    """Return which of `LEVELS` a name means. Raises `ValueError` saying what to choose instead."""
    plain = name.lower().removeprefix(":")
    if plain in LEVELS:
        return plain
    if plain in _SYNONYMS:
        return _SYNONYMS[plain]
    if plain in _NEAREST:
        raise ValueError(
            f"level {name!r} is not checked for transactions: the nearest supported level is "
            f"{' or '.join(_NEAREST[plain])}"
        )
    raise ValueError(f"unknown level {name!r}: choose from {', '.join(LEVELS)}")
