"""A store whose first 20 keys stand for a snapshot, which a restart may harm."""

import time
from typing import Any

from tiny import BUG as HABIT
from tiny import Response, Store, serve

SNAPSHOT_AT = 20

values, started_s = Store(), time.monotonic()
snapshot = [*values][:SNAPSHOT_AT] if len(values) >= SNAPSHOT_AT else []
for key in {"drops": snapshot, "drops-last": snapshot[-1:]}.get(HABIT, ()):
    del values[key]
if HABIT == "garbles":
    values.update(dict.fromkeys(snapshot, 0))


def answer(method: str, path: list[str], body: Any) -> Response:
    (key,) = path
    if HABIT == "slow":
        time.sleep(0.1)
    if method == "PUT":
        if HABIT == "small" and len(values) >= SNAPSHOT_AT:
            return 507, None
        values.commit({key: body})
    elif HABIT == "lags" and time.monotonic() < started_s + 15 and len(key) > 5:
        return 200, None
    elif HABIT == "unreadable" and key in snapshot[-1:]:
        return 500, None
    return 200, values.get(key)


serve(answer)
