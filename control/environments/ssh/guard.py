"""Removes labrys's iptables rules from a host when labrys no longer shows signs of life.

This file is sent to the host and run there, so it uses only the standard library. Standard input
has a line with the request, and then heartbeats. The rules are removed when the heartbeats stop,
or soon after the input ends. In that short time, labrys may connect again and start a successor.

labrys may only have been suspended. So if a fault was active, the guard renames the file `kept`.
"""

import contextlib
import json
import os
import select
import signal
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

_ATTEMPTS = 20
_PAUSE_S = 0.5


def main() -> None:
    """Guard the host until a successor takes over, the run's folder is gone, or the input ends."""
    wish = json.loads(sys.stdin.readline())
    signal.signal(signal.SIGHUP, signal.SIG_IGN)
    on_duty, name = Path(wish["on_duty"]), os.urandom(8).hex()
    on_duty.write_text(name)
    print(json.dumps({"guards": True}), flush=True)

    def is_on_duty() -> bool:
        with contextlib.suppress(FileNotFoundError):
            return on_duty.read_text() == name
        return False

    has_ended = False
    while not has_ended and is_on_duty():
        if select.select([0], [], [], wish["silence_s"])[0]:
            with contextlib.suppress(OSError):
                if os.read(0, 4096):
                    continue
            has_ended = True
            if is_on_duty():
                time.sleep(wish["grace_s"])
        if is_on_duty():
            _remove_rules(wish)


def _remove_rules(wish: dict[str, Any]) -> None:
    _kill(Path(wish["flapper"]))
    path = f"{os.environ.get('PATH', os.defpath)}:/usr/local/sbin:/usr/sbin:/sbin"
    for _ in range(_ATTEMPTS):  # Another program may hold the lock of iptables.
        done = subprocess.run(
            ["/bin/sh", "-c", wish["script"]],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            env={**os.environ, "PATH": path},
            check=False,
        )
        if done.stdout:
            with contextlib.suppress(OSError):  # The rules matter more.
                os.rename(wish["kept"], wish["kept"] + ".not")  # It needs no space on a full disk.
        if done.returncode == 0:
            return
        time.sleep(_PAUSE_S)


def _kill(pid_file: Path) -> None:
    """Kill the process group of a pid file, if there is one; see `process`."""
    with contextlib.suppress(OSError, ValueError):
        pid, born = pid_file.read_text().split()
        if Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[19] == born:
            os.killpg(int(pid), signal.SIGKILL)


if __name__ == "__main__":
    main()
