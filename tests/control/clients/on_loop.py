"""Runs calls as clients of the shared loop."""

from greenlet import greenlet

from labrys.control.clients.loop import Loop
from labrys.workloads.network.sockets import current_loop


def on_loop(*calls):
    """Run the calls side by side, and return their results in the order in which they end."""
    loop, results = Loop(), []

    def work(call):
        current_loop.set(loop)
        results.append(call())

    try:
        for call in calls:
            greenlet(work).switch(call)
        while len(results) < len(calls):
            loop.turn(1)
    finally:
        loop.close()
    return results
