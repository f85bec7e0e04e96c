"""Stored histories name the operations of each fault, and a replay finds the faults by name."""

from labrys.control.nemesis.registry import PACKAGES

RELEASED = {
    "answers": ("start-losing-answers", "stop-losing-answers"),
    "bandwidth": ("start-slow-line", "stop-slow-line"),
    "clock": ("start-clock", "stop-clock"),
    "corrupt": ("corrupt", "mend"),
    "delay": ("start-delay", "stop-delay"),
    "disk": ("spoil-disk", "mend-disk"),
    "duplicate": ("start-duplicating", "stop-duplicating"),
    "flap": ("start-flapping", "stop-flapping"),
    "freeze": ("freeze", "thaw"),
    "kill": ("kill", "start"),
    "leadership": ("transfer", "keep-leader"),
    "loss": ("start-loss", "stop-loss"),
    "membership": ("remove", "add"),
    "oom": ("run-out-of-memory", "lift-memory-limit"),
    "partition": ("start-partition", "stop-partition"),
    "pause": ("pause", "resume"),
    "power": ("power-off", "power-on"),
    "reorder": ("start-reordering", "stop-reordering"),
    "reset": ("reset", "reconnect"),
    "restart-storm": ("start-storm", "stop-storm"),
    "slow-cpu": ("slow-down", "speed-up"),
    "upgrade": ("upgrade", "downgrade"),
}


def test_faults_start_and_stop_with_their_released_operations():
    assert {kind: (PACKAGES[kind].start_f, PACKAGES[kind].stop_f) for kind in RELEASED} == RELEASED
