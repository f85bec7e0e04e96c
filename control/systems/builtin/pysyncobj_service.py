"""A key-value store on PySyncObj, for tests: one process of it runs on each node.

    POST /ops      {"ops": [[F, KEY, ARGUMENT], ...], "local": false}
                   200 {"results": [...]}, or {"error": CODE, "definite": true|false}
    POST /status   {"leader": bool, "term": N}

Operations are `r` (read), `w` (write), `append`, `add` and `cas` (argument [EXPECT, VALUE]). Those
of a request are done atomically or, if a cas does not match, not at all. They go through
PySyncObj's log, including reads, unless they are `local`: then they read the state of this process,
which is how programs on PySyncObj usually read.

It needs pysyncobj on PYTHONPATH, and otherwise only the standard library.
"""

import argparse
import json
import logging
import threading
import time
from collections.abc import Mapping
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from pysyncobj import (  # type: ignore[import-not-found]  # it is where this runs
    FAIL_REASON,
    SyncObj,
    SyncObjConf,
    replicated,
)

NOTHING_DONE = {
    FAIL_REASON.QUEUE_FULL: "queue-full",
    FAIL_REASON.MISSING_LEADER: "no-leader",
    FAIL_REASON.REQUEST_DENIED: "denied",
}
"""Errors after which a command certainly is in no log."""


class Store(SyncObj):  # type: ignore[misc]  # its type is not known
    """The values by key, the same on every node that has applied the same log."""

    values: Mapping[str, Any] = {}
    """Not set in `__init__`: a snapshot omits the attributes that exist when SyncObj starts."""

    def __init__(
        self, own: str, others: list[str], journal: str | None, snapshot_entries: int = 5000
    ) -> None:
        conf = SyncObjConf(
            journalFile=journal,
            fullDumpFile=journal and f"{journal}.snapshot",
            logCompactionMinEntries=snapshot_entries,
            useFork=False,  # A fork would copy the threads' locks, too.
            commandsWaitLeader=False,  # without a leader, refuse commands
            appendEntriesUseBatch=False,  # as PySyncObj advises for short latencies
            connectionRetryTime=0.5,
        )
        super().__init__(own, others, conf)
        if hasattr(SyncObj, "raftCommitIndex"):  # The oldest releases lack it.
            self.addOnTickCallback(self._rest_if_stuck)

    def _rest_if_stuck(self) -> None:
        """Slow down a node that has lost the entries which it should apply next.

        A power failure after a compaction can cause that. As leader, such a node responds to every
        reply with new messages, and simulating them would take hours.
        """
        if self.raftCommitIndex > self.raftLastApplied:
            time.sleep(0.1)

    @replicated  # type: ignore[untyped-decorator]
    def do(self, ops: list[Any]) -> Any:
        """Do all ops on every node, in the order of the log; return their results, or an error."""
        now, results = dict(self.values), []
        for f, key, argument in ops:
            there = now.get(key)
            if f == "w":
                now[key] = argument
            elif f == "append":
                now[key] = [*(there or ()), argument]
            elif f == "add":
                now[key] = (there or 0) + argument
            elif f == "cas":
                expect, value = argument
                if there != expect:
                    return "not-found" if there is None else "mismatch"
                now[key] = value
            results.append(now.get(key))
        self.values = now
        return results


class Handler(BaseHTTPRequestHandler):
    """One request of a client."""

    server: "Service"
    protocol_version = "HTTP/1.1"
    wbufsize = -1  # send the answer in one piece

    def do_POST(self) -> None:
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        store = self.server.store
        if self.path == "/status":
            self.answer({"leader": store._isLeader(), "term": store.raftCurrentTerm})
        elif body.get("local"):
            self.answer({"results": [store.values.get(key) for _, key, _ in body["ops"]]})
        else:
            self.answer(self.through_the_log(body["ops"]))

    def through_the_log(self, ops: list[Any]) -> dict[str, Any]:
        done = threading.Event()
        outcome: list[Any] = []

        def told(result: Any, reason: int) -> None:
            outcome[:] = [result, reason]
            done.set()

        self.server.store.do(ops, callback=told)
        if not done.wait(self.server.patience_s):
            return {"error": "timeout", "definite": False}
        result, reason = outcome
        if reason in NOTHING_DONE:
            return {"error": NOTHING_DONE[reason], "definite": True}
        if reason != FAIL_REASON.SUCCESS:
            return {"error": f"reason-{reason}", "definite": False}
        if isinstance(result, str):
            return {"error": result, "definite": True}
        return {"results": result}

    def answer(self, body: Any) -> None:
        data = json.dumps(body).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    def log_message(self, *words: Any) -> None:
        """Log nothing for a request."""


class Service(ThreadingHTTPServer):
    """The process of one node."""

    daemon_threads = True
    request_queue_size = 128

    def __init__(self, place: tuple[str, int], store: Store, patience_s: float) -> None:
        super().__init__(place, Handler)
        self.store = store
        self.patience_s = patience_s

    def handle_error(self, request: Any, client_address: Any) -> None:
        """Log nothing when a client disconnects."""


def main() -> None:
    """Serve until killed."""
    parser = argparse.ArgumentParser(description="A key-value store on PySyncObj.")
    parser.add_argument("--own", required=True, help="HOST:PORT for the other nodes")
    parser.add_argument("--others", required=True, help="HOST:PORT,HOST:PORT,...")
    parser.add_argument("--http", required=True, help="HOST:PORT for clients")
    parser.add_argument("--journal", help="path of the log file (default: keep the log in memory)")
    parser.add_argument(
        "--patience", type=float, default=5.0, help="time limit for an answer, in seconds"
    )
    parser.add_argument(
        "--snapshot-entries", type=int, default=5000, help="log length that triggers a snapshot"
    )
    args = parser.parse_args()
    logging.basicConfig(format="%(asctime)s %(levelname)s %(message)s", level=logging.INFO)
    others = [other for other in args.others.split(",") if other]
    store = Store(args.own, others, args.journal, args.snapshot_entries)
    host, port = args.http.split(":")
    Service((host, int(port)), store, args.patience).serve_forever()


if __name__ == "__main__":
    main()
