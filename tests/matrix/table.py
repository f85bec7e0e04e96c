"""The matrix: what labrys must say of each flaw, wherever the store runs and however it is started.

A new flaw is a switch in `store.py` and a row here; a new place is a fixture in `conftest.py`; a
new way to start is a function in `starts.py`.
"""

from itertools import combinations, product
from typing import NamedTuple

import pytest

VALID = "valid"
REFUSED = "refused"

PARTITION = {"at_s": 0.8, "hold_s": 0.3, "kind": "partition", "options": {"shapes": ["halves"]}}
KILL = {"at_s": 1.2, "hold_s": 0.1, "kind": "kill", "options": {"targets": [["n1"]]}}
POWER = {**KILL, "kind": "power", "options": {"targets": [["n1"]], "unsynced": ["lose"]}}
LEADER = {**KILL, "options": {"targets": ["leader"]}}
BACKUP = {**KILL, "hold_s": 4, "options": {"targets": [["n3"]]}}

PROMISE = {"progress_within": 2, "time_limit": 6}
EVENTUAL = {"workload_options": {"level": "eventual", "converge_s": 5}}


class Row(NamedTuple):
    flaw: str
    fault: dict
    """What hits a node, after a partition."""
    outcome: str
    """The verdict, and the kind of the findings."""
    fields: dict = {}  # noqa: RUF012 (a default of a tuple)
    """More of the spec."""


ROWS = {
    "no flaw": Row("none", KILL, VALID),
    "no flaw, power": Row("none", POWER, VALID),
    "stale read": Row("stale-read", KILL, "invalid: stale"),
    "lost write": Row("lost-write", KILL, "invalid: lost"),
    "no flush": Row("no-flush", POWER, "invalid: lost"),
    "crash": Row("crash", KILL, "invalid: crash"),
    "crash in a log file": Row("crash-in-file", KILL, "invalid: assertion"),
    "false assertion": Row("false-assertion", KILL, "invalid: property"),
    "diverging replicas": Row("diverging-replicas", KILL, "invalid: divergence"),
    "leaves on purpose": Row("leaves", KILL, VALID),
    "survived error": Row("survived-error", KILL, "valid: survived"),
    "no recovery": Row("no-recovery", KILL, "invalid: not-recovered"),
    "no flaw, promise": Row("none", BACKUP, VALID, PROMISE),
    "stall": Row("needs-all", BACKUP, "invalid: stall", PROMISE),
    "stale read, eventual": Row("stale-read", LEADER, VALID, EVENTUAL),
    "no replication": Row("no-replication", LEADER, "invalid: divergence", EVENTUAL),
    "no flaw, leader": Row("none", LEADER, VALID),
    "wrong leaders()": Row("wrong-leaders", LEADER, "unknown: faults"),
    "unreadable key": Row("unreadable-key", LEADER, "invalid: not-recovered"),
    "own checker": Row("internal-error", KILL, "invalid: own"),
}
EVIDENCE = {
    "no flush": r"Power failure of n1 at .* s\n.*data/\w+ (was cut|.* is gone)",
    "no recovery": r"What n1 waits for\n1 thread .*(sleeps|waits).*\n.*listens on no port",
}
"""What stands beside the findings."""
SIMULATED = ("sim", "native", "sim_image", "sim_compose")
PLACES = ("netns", "docker", "image", "compose", "ssh", *SIMULATED)
LOCAL = "local"
"""The place of programs without a network."""
STARTS = ("test", "suite", "hunt", "mark", "fixture", "check")
CELLS = tuple(product(ROWS, PLACES, STARTS))

SAMPLE = {
    ("no flaw", "sim", "hunt"),
    ("no flaw", "compose", "hunt"),
    ("no flaw, power", "sim", "suite"),
    ("no flaw, power", "compose", "test"),
    ("stale read", "ssh", "test"),
    ("lost write", "docker", "suite"),
    ("no flush", "netns", "mark"),
    ("no flush", "native", "test"),
    ("no flush", "sim_compose", "suite"),
    ("no flaw, power", "sim_compose", "mark"),
    ("false assertion", "sim_image", "test"),
    ("crash", "netns", "check"),
    ("crash in a log file", "sim", "check"),
    ("crash in a log file", "sim_compose", "test"),
    ("false assertion", "sim", "hunt"),
    ("false assertion", "image", "fixture"),
    ("false assertion", "compose", "fixture"),
    ("diverging replicas", "sim", "fixture"),
    ("leaves on purpose", "sim", "test"),
    ("survived error", "sim", "test"),
    ("no recovery", "sim", "fixture"),
    ("no flaw, promise", "sim", "test"),
    ("stall", "sim", "check"),
    ("stale read, eventual", "sim", "test"),
    ("no replication", "sim", "test"),
    ("no flaw, leader", "sim", "test"),
    ("wrong leaders()", "sim", "test"),
    ("unreadable key", "sim", "test"),
    ("own checker", "sim", "test"),
}
"""The cells of `make integration`."""


def refusal(row, place, start):
    """Return words of the error with which a cell is refused before the start, or None."""
    if ROWS[row].fault is not KILL and start == "fixture":
        return "unknown option 'fault_plan'"
    if ROWS[row].fault is POWER and place == "compose":
        return "power: not available"
    return None


def pairs_of(cell):
    """Return what a cell covers: its three pairs, or, if it is refused, its row with the reason."""
    reason = refusal(*cell)
    return set(combinations(cell, 2)) if reason is None else {(cell[0], reason)}


def cells_for_the_night():
    """Return few cells that, together with the sample, cover all that any cell covers."""
    # Among equally useful cells the simulated ones come first, because they are cheap.
    left = {cell: pairs_of(cell) for cell in sorted(CELLS, key=lambda cell: cell[1] != "sim")}
    covered = {pair for cell in SAMPLE for pair in left[cell]}
    cells = []
    for gain in (3, 2, 1):
        for cell, pairs in left.items():
            if len(pairs - covered) == gain:
                cells.append(cell)
                covered |= pairs
    return cells


def printed(outcomes):
    """Yield the lines of the table for what cells ended in; `.` is one that did not run."""
    lines = [["", "", *STARTS]]
    rows = dict.fromkeys([*ROWS, *sorted(row for row, _, _ in outcomes)])
    for row, place in product(rows, (*PLACES, LOCAL)):
        found = [outcomes.get((row, place, start), ".") for start in STARTS]
        if {*found} != {"."}:
            lines.append([row, place, *found])
    widths = [max(map(len, column)) for column in zip(*lines, strict=True)]
    for line in lines:
        yield "  ".join(map(str.ljust, line, widths)).rstrip()


def marks_of(place):
    """Return the marks for a test in this place."""
    # Only two groups have containers, because more of them at once would starve each other.
    lane = {
        "image": "docker",
        "ssh": "compose",
        "sim_image": "docker",
        "sim_compose": "compose",
    }.get(place, place)
    needs = {LOCAL: (), "sim": "simulator", "compose": "docker"}.get(lane, lane)
    marks = [pytest.mark.xdist_group(f"matrix in {lane}"), pytest.mark.integration(needs=needs)]
    if needs == "docker":
        marks.append(pytest.mark.timeout(1800))  # it may build the image
    return marks
