"""Usage: ETCD_ADDRESS. Compacts the history and defragments the member, as a cron job would."""

import json
import sys
import time
from contextlib import closing, suppress
from http.client import HTTPConnection, HTTPException
from typing import Any

INTERVAL_S = 3


def post(path: str, **body: Any) -> Any:
    with closing(HTTPConnection(sys.argv[1], 2379, timeout=5)) as connection:
        connection.request("POST", f"/v3/{path}", json.dumps(body))
        return json.load(connection.getresponse())


while True:
    time.sleep(INTERVAL_S)
    with suppress(OSError, HTTPException, ValueError, KeyError):  # The next round tries again.
        revision = post("maintenance/status")["header"]["revision"]
        post("kv/compaction", revision=revision, physical=True)
        post("maintenance/defragment")
