"""Fault plans that lead to states which faults at random hardly ever reach.

Most of these states need several things at once: a leader that is cut off for a little longer than
an election takes, a log that ends where a snapshot does, a message that is a whole term late. Each
aim sets the kinds of faults, their rhythm and the limits of the nodes accordingly, and leaves
everything else to the seed. `labrys.node.probes` describes the states.
"""

from collections.abc import Mapping
from typing import Final

from labrys.control.systems.aim import Aim
from labrys.node.probes import Probe

AIMS: Final[Mapping[str, Aim]] = {
    # A leader goes on for a moment behind a partition, and comes back before its links break: so
    # what the next leader has sent meanwhile meets entries that it has to replace.
    "short-isolation": Aim(
        (Probe.CONFLICT_OF_TERMS, Probe.WRITE_OVERWRITTEN, Probe.CONFLICTING_TAIL_CUT),
        {"partition": {"shapes": ["isolate-leader"]}},
        (0.4, 0.9),
        (0.2, 0.8),
    ),
    # The others have a snapshot by then, and no log before it.
    "isolation-and-snapshots": Aim(
        (Probe.SNAPSHOT_REPLACED_LOG,),
        {"partition": {"shapes": ["isolate-leader"]}},
        (0.5, 1.5),
        (0.3, 0.8),
        {"snapshot-entries": 3, "trailing-entries": 0},
    ),
    # It was changing the members, which the snapshot takes back.
    "isolated-change-and-snapshots": Aim(
        (Probe.SNAPSHOT_TO_LIVE,),
        {"membership": {}, "partition": {"shapes": ["isolate-leader"]}},
        (0.5, 1.5),
        (0.1, 0.6),
        {"snapshot-entries": 3, "trailing-entries": 0},
    ),
    # Followers get snapshots although they have more than that, because their answers were lost.
    "lost-answers-and-snapshots": Aim(
        (Probe.SNAPSHOT_OUTRUN,),
        {"delay": {"targets": ["all"], "delay_ms": [50, 100]}, "reset": {"interval_s": 0.4}},
        (1.0, 3.0),
        (0.1, 0.3),
        {"snapshot-entries": 3, "trailing-entries": 0},
    ),
    # The leader is cut off while it changes the members.
    "isolation-during-change": Aim(
        (Probe.CONFIGURATION_TAKEN_BACK, Probe.OFFICE_DURING_CHANGE),
        {"membership": {}, "partition": {"shapes": ["isolate-leader", "one-way"]}},
        (0.5, 1.2),
        (0.1, 0.5),
    ),
    # Messages take longer than a leadership lasts.
    "late-messages": Aim(
        (Probe.REPLY_TO_OLDER_OFFICE, Probe.APPEND_OF_OLDER_TERM),
        {
            "delay": {"targets": ["one", "minority"], "delay_ms": [300, 600, 900]},
            "leadership": {"interval_s": 0.3},
        },
        (1.0, 3.0),
        (0.1, 0.5),
    ),
    # Enough votes for a majority arrive, but only when another candidate has begun a new term.
    "late-majorities": Aim(
        (Probe.LATE_VOTE,),
        {
            "delay": {"targets": ["majority"], "delay_ms": [150, 300, 600]},
            "leadership": {"interval_s": 0.3},
        },
        (1.0, 3.0),
        (0.1, 0.5),
    ),
    # A process dies in the middle of a write, and is back before a lease is over.
    "quick-restarts": Aim(
        (Probe.TORN_TAIL, Probe.SNAPSHOT_AND_LOG, Probe.SEVERAL_SEGMENTS),
        {
            "kill": {"targets": ["leader", "majority", "all"], "hold_s": 0.01},
            "disk": {"modes": ["slow"], "targets": ["all"], "slow_ms": [20]},
        },
        (0.3, 0.8),
        (0.1, 0.5),
        {"segment-kib": 2, "snapshot-entries": 20},
    ),
    # A process dies when the next leader has just replaced what only it had, and has to find the
    # shorter log.
    "restarts-after-isolation": Aim(
        (Probe.CONFLICTING_TAIL_CUT, Probe.SNAPSHOT_AND_LOG),
        {
            "partition": {"shapes": ["isolate-leader"]},
            "kill": {"targets": ["one", "majority"], "interval_s": 0.4, "hold_s": 0.01},
        },
        (0.4, 0.9),
        (0.1, 0.3),
        {"snapshot-entries": 30, "trailing-entries": 10},
    ),
    # A write did not fit on the disk, and the process has to find what was there before.
    "restarts-on-full-disks": Aim(
        (Probe.SNAPSHOT_TRIED_AGAIN,),
        {
            "disk": {"modes": ["full"]},
            "kill": {"targets": ["one", "minority"], "interval_s": 0.8, "hold_s": 0.01},
        },
        (0.5, 1.5),
        (0.1, 0.5),
        {"snapshot-entries": 20, "snapshot-retry-ms": 100},
    ),
    # A node that needs a snapshot gets it in many chunks, while leaders and snapshots change.
    "long-installs": Aim(
        (
            Probe.SNAPSHOT_WHILE_RECEIVING, Probe.SNAPSHOT_BEGUN_ANEW, Probe.SNAPSHOT_OUTRUN,
            Probe.SNAPSHOT_IN_CHUNKS,
        ),
        {
            "kill": {"targets": ["one", "minority"], "hold_s": 0.3},
            "delay": {"targets": ["all"], "delay_ms": [50]},
            "leadership": {"interval_s": 0.6},
        },
        (0.8, 1.5),
        (0.1, 0.5),
        {"snapshot-entries": 20, "trailing-entries": 10, "chunk-kib": 1, "snapshot-keys": 1},
        {"ops_per_key": 10, "threads_per_key": 1},
    ),
    # Nodes lose all data while leaders count on what they had.
    "lost-data": Aim(
        (Probe.ACKNOWLEDGEMENTS_FORGOTTEN, Probe.OBSERVER_CAUGHT_UP),
        {"corrupt": {"damages": ["lose-data"]}},
        (0.5, 1.5),
        (0.2, 0.8),
    ),
    # Writes that a client has repeated elsewhere arrive much later, when it has done others.
    "late-repetitions": Aim(
        (Probe.ANSWER_FORGOTTEN,),
        {"pause": {"targets": ["one", "minority"]}},
        (0.8, 1.6),
        (0.1, 0.5),
        {"session-answers": 1},
        {"sessions": True},
    ),
    # A leader is paused until there is another one, and its time of day hardly advances meanwhile.
    "slow-time-of-day": Aim(
        (Probe.TWO_LEADERS,),
        {
            "clock": {
                "targets": ["all"], "modes": ["drift"], "clocks": ["wall"], "rates": [0.1, 0.01],
            },
            "pause": {"targets": ["leader"], "interval_s": 0.8},
        },
        (2.0, 3.0),
        (0.1, 0.3),
    ),
    # There is room for the log, but not for a snapshot.
    "no-room-for-snapshots": Aim(
        (Probe.SNAPSHOT_TRIED_AGAIN,),
        {"disk": {"modes": ["full"]}},
        (0.8, 2.0),
        (0.2, 0.8),
        {"snapshot-entries": 20, "snapshot-retry-ms": 100},
    ),
}  # fmt: skip
