"""Checks names that users type, and suggests the nearest valid one."""

import difflib
import re
from collections.abc import Iterable, Mapping
from typing import Final

from labrys.control.errors import UsageError

_JEPSEN_WORDS: Final[Mapping[str, Mapping[str, str]]] = {
    "fault": {
        **dict.fromkeys(("hammer-time", "hammer"), "pause"),
        **dict.fromkeys(("crash", "killer", "node-start-stopper"), "kill"),
        **dict.fromkeys(("clock-scrambler", "clock-skew", "bump-clock"), "clock:jump"),
        **dict.fromkeys(("member", "grow", "shrink"), "membership"),
        **dict.fromkeys(("file-corruption", "corrupt-file"), "corrupt"),
        **dict.fromkeys(("lazyfs", "lose-unfsynced-writes"), "power"),
        "strobe-clock": "clock:strobe",
        "bitflip": "corrupt:flip",
        "truncate-file": "corrupt:truncate",
        "copy-file-chunks": "corrupt:misplaced-block",
        "snapshot-file-chunks": "corrupt:stale-block",
        "charybdefs": "disk",
        "packet": "delay,loss,bandwidth",
        "partition-halves": "partition:halves",
        "partition-random-halves": "partition:random-halves",
        "partition-random-node": "partition:isolate-one",
        "partition-majorities-ring": "partition:majorities-ring",
    },
    "target": {"primaries": "leader", "minority-third": "minority"},
    "partition shape": {
        "primaries": "isolate-leader",
        "one": "isolate-one",
        "majority": "random-halves",
    },
    "workload": {
        **dict.fromkeys(("linearizable-register", "cas-register"), "register"),
        "wr": "rw-register",
        "set-full": "set",
        "total-queue": "queue",
    },
}
"""For each kind of name: what labrys calls the things that Jepsen's users know by other names."""


def check_choice(
    noun: str, word: str, names: Iterable[str], *, where: str = "", list_all: bool = False
) -> None:
    """Raise UsageError if `word` is not among `names`, with the nearest one or all of them.

    `where` is where it was written: a flag, or a file and a line. With `list_all` the message lists
    every name, even if one is close.
    """
    choices = sorted(names)
    if word not in choices:
        ours = _JEPSEN_WORDS.get(noun, {}).get(word, "")
        is_offered = re.split("[:,]", ours)[0] in choices
        close = [ours] if is_offered else difflib.get_close_matches(word, choices, n=1)
        hints = [f"did you mean {close[0]!r}?"] if close else []
        if list_all or not close:
            hints.append(f"known: {', '.join(choices)}" if choices else "there is none")
        raise UsageError(
            f"{where}{(': ' if where else '')}unknown {noun} {word!r}; {' '.join(hints)}"
        )
