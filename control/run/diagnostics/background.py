"""Runs work beside the clients and the nemesis, on real nodes and in the simulator."""

import threading
from collections.abc import Callable

from labrys.control.run.stage import Stage


def in_background(stage: Stage, work: Callable[[], None], name: str) -> threading.Thread | None:
    """Start work beside the run. Return its thread, unless the run is simulated."""
    if (world := getattr(stage, "world", None)) is not None:
        world.spawn(work)
        return None
    thread = threading.Thread(target=work, name=name, daemon=True)
    thread.start()
    return thread
