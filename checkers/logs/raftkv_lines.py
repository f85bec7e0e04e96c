"""How a line in the log of raftkv begins."""

import re
from typing import Final

_BEGINNING: Final = re.compile(r"(?:\S+ ){1,2}mono_ms=\d+ \S+ ")
"""The node's two clocks and its name. The simulation of a program puts its own time before them."""


def raftkv_says(line: str) -> str:
    """Return the fields that follow the times and the name of the node; "" for any other line."""
    found = _BEGINNING.match(line)
    return "" if found is None else line[found.end() :]
