"""Usage: OWN_ADDRESS OTHER_ADDRESS..."""

import sys
import threading
import time
from contextlib import suppress

from p31_service import TIMEOUT_S, Values, serve_values
from pysyncobj import SyncObjException
from pysyncobj.batteries import ReplLockManager

REPORT_INTERVAL_S = 5
locks = ReplLockManager(autoUnlockTime=5)
values = Values(*sys.argv[1:], consumers=[locks])


def report() -> None:
    """Log the size of the store. The node that gets the lock does this for as long as it lives."""
    while True:
        with suppress(SyncObjException):  # The next round tries again.
            if locks.tryAcquire("report", sync=True, timeout=TIMEOUT_S):
                print(f"{len(values.values)} keys", flush=True)
        time.sleep(REPORT_INTERVAL_S)


threading.Thread(target=report, daemon=True).start()
serve_values(values)
