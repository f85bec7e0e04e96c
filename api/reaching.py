"""How a program under test names a rare state that it is in, so that a hunt can count it.

It is nothing but a line in the log, so programs that cannot import labrys write it themselves.
"""

import re
import sys
from typing import Final

REACHED: Final = re.compile(r"labrys: reached ([\w./:-]*\w)")
"""Finds the name of the state in a line."""


def reached(state: str) -> None:
    """Report that the program has reached a rare state. `state` is a name without spaces.

    `labrys hunt` counts how many seeds reached each state.
    """
    line = f"labrys: reached {state}"
    if REACHED.fullmatch(line) is None:
        raise ValueError(
            f"a state name may contain only letters, digits and ./:-_, but got {state!r}"
        )
    print(line, file=sys.stderr, flush=True)
