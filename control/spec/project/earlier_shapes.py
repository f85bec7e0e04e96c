"""Keeps the order of partitions in the simulated runs of earlier releases.

Such a run is repeated from its seed. The default schedule now isolates the leader one turn sooner,
unless a test names its shapes. So the spec of such a run is read as if it named them all.
"""

import re
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from labrys.control.environments.backends import backend_of
from labrys.control.nemesis.faults.partition import SHAPES, Partition

_EARLIER: Final = re.compile(rb"# labrys 0\.[1-4]\.")
"""The first line of their specs."""
_OTHER_TIMINGS: Final = ("moves", "fault_rounds")


def with_earlier_shapes(fields: Mapping[str, Any], spec: Path) -> dict[str, Any]:
    """Return the fields of a run's spec with the meaning that its release gave them."""
    faults = fields.get("faults")
    given = {str(kind): {} for kind in faults} if isinstance(faults, list) else faults
    options = given.get(Partition.kind) if isinstance(given, dict) else None
    is_simulated = backend_of(str(fields.get("env"))).is_simulated
    is_drawn_again = is_simulated and not any(map(fields.get, _OTHER_TIMINGS))
    if not (given and isinstance(options, dict) and is_drawn_again and _is_earlier(spec)):
        return dict(fields)
    return {**fields, "faults": {**given, Partition.kind: {"shapes": [*SHAPES], **options}}}


def _is_earlier(spec: Path) -> bool:
    with suppress(OSError), spec.open("rb") as file:  # Whoever needs the file reports that.
        return _EARLIER.match(file.readline()) is not None
    return False
