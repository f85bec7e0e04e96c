"""A key-value store on PySyncObj, whose nodes use a replicated lock to share a periodic job."""

from pathlib import Path

import p31


class WithPeriodicJob(p31.MemoryDict):
    program = Path(__file__).with_name("p32_service.py")
