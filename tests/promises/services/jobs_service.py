"""A job queue. With the bug `twice`, a job is marked as done only after its work is stored; with
`lost`, a restart forgets the jobs that wait."""

import queue
import threading
import time
import uuid
from typing import Any

from tiny import BUG, Response, Store, serve

jobs, waiting = Store(), queue.Queue()


def work() -> None:
    while job := waiting.get():
        time.sleep(0.02)
        runs = jobs[job]["runs"] + 1
        if BUG == "twice":
            jobs.commit({job: {"runs": runs, "done": False}})
            time.sleep(0.02)
        jobs.commit({job: {"runs": runs, "done": True}})


def answer(method: str, path: list[str], body: Any) -> Response:
    if method == "GET":
        return (200, jobs[path[0]]) if path[0] in jobs else (404, None)
    job = uuid.uuid4().hex[:12]
    jobs.commit({job: {"runs": 0, "done": False}})
    waiting.put(job)
    return 201, {"id": job}


for old, state in jobs.items():
    if not state["done"] and BUG != "lost":
        waiting.put(old)
for _ in range(4):
    threading.Thread(target=work, daemon=True).start()
serve(answer)
