"""What `labrys.checkers.live.stream` had."""

from typing import Any

from labrys.checkers.catalogue import Kind
from labrys.checkers.live.stream import _RESTING_MAX, Stream, stream_for


def stream_of_run(model: Kind, initial: Any) -> Stream:
    """Return what judges a run event by event. Raises Unfit for most models."""
    return stream_for(model, initial, resting_max=_RESTING_MAX)
