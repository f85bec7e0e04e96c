"""Only the code of nodes is kept from the real clock, and only during a simulation."""

import os
import random
import threading
import time
from contextlib import suppress

import pytest

from labrys.control.errors import InternalError
from labrys.control.sim.raftkv.guard import FORBIDDEN, guarded

NODE = {"__name__": "labrys.node.service", "time": time, "random": random, "os": os}


@pytest.mark.parametrize("call", ["time.monotonic()", "random.random()", "os.urandom(1)"])
def test_code_of_a_node_gets_no_real_clock_or_randomness(call: str) -> None:
    with guarded(), pytest.raises(InternalError, match=r"labrys\.node\.service calls"):
        eval(call, NODE)
    eval(call, NODE)


def test_everything_else_goes_on_and_is_as_before_afterwards() -> None:
    def functions() -> list[object]:
        return [getattr(owner, name) for owner, names in FORBIDDEN for name in names]

    before = functions()
    with suppress(ZeroDivisionError), guarded():
        thread = threading.Thread(target=time.sleep, args=(0,))
        thread.start()
        thread.join()
        raise ZeroDivisionError
    assert functions() == before
