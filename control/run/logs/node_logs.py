"""Follows the `log_files` of a node in a process there, until it is asked to end.

Its text is run on a node, so it uses only the standard library and the modules in `NEEDS`.

    python3 - FOLDER LIFE_FILE CONTROL_FOLDER MARKS PATTERN...
"""

import json
import os
import sys
import time
from contextlib import suppress

from labrys.control.base.secrets import compressed
from labrys.control.run.logs import log_follower, log_names, log_rotations, log_streams
from labrys.control.run.logs.log_follower import Follower, Marks

NEEDS = compressed, log_names, log_streams, log_rotations, log_follower
NAME = "labrys-logs"
"""The name of the process on a node. A faulty disk spares its reads."""
READY, LAST, ENDED = "ready", "last", "ended"
"""Files in the control folder. Any other file there asks for a thorough look, which removes it."""
_LOOK_EVERY_S = 0.01


def _life_in(path: str) -> tuple[int, bool]:
    """Read a file NAME.pid.life; see `labrys.control.environments.process`."""
    with suppress(OSError), open(path) as file:  # No process has been started yet.
        if lines := file.read().splitlines():
            return int(lines[0].split()[0]), len(lines) > 1
    return 0, False


def _main(folder: str, life_file: str, control: str, marks: str, *patterns: str) -> None:
    with suppress(OSError), open("/proc/self/comm", "w") as name:
        name.write(NAME)
    whole = [os.path.abspath(pattern) for pattern in patterns]
    follower = Follower(
        lambda: whole, folder, lambda: _life_in(life_file), Marks(*json.loads(marks))
    )
    follower.skip(filter(os.path.isabs, patterns))
    os.makedirs(control, exist_ok=True)
    open(os.path.join(control, READY), "w").close()
    asked: set[str] = set()
    while LAST not in asked:
        began_s = time.monotonic()
        asked = {*os.listdir(control)} - {READY}
        follower.look(is_thorough=bool(asked), is_last=LAST in asked)
        for request in asked - {LAST}:
            os.unlink(os.path.join(control, request))
        time.sleep(max(0.002, _LOOK_EVERY_S - (time.monotonic() - began_s)))
    with open(os.path.join(control, LAST), "w") as names:
        json.dump([*follower.matched], names)
    os.rename(names.name, os.path.join(control, ENDED))


if __name__ == "__main__":
    _main(*sys.argv[1:])
