"""Judges a run in a process beside it, which follows its history file: clients feel nothing of it.

`python -m labrys.control.judging.beside RUN` prints the first violation that no later operation can
repair, and ends.
"""

import os
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Final

from labrys.checkers.live.again import ChangedKeys
from labrys.checkers.op import OpDecoder
from labrys.control.environments.namespaces import end_with_parent
from labrys.control.judging.event_lines import whole_lines
from labrys.control.judging.judge import main_checker
from labrys.control.store.run_directory import RunDirectory

_PAUSE_S: Final = 0.5
"""How long to wait for more operations."""
_NICENESS: Final = 10


class Beside:
    """The process, seen from the run."""

    def __init__(self, run: Path, found: Callable[[str], None], say: Callable[[str], None]) -> None:
        """Judge the `run`. `found` is called from another thread, with the first violation."""
        self._found = found
        self._say = say
        self._is_over = False
        self._process = subprocess.Popen(
            [sys.executable, "-m", __name__, str(run)],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            start_new_session=True,  # Ctrl-C is for the run, which ends this process
        )
        self._listener = threading.Thread(target=self._listen, name="beside", daemon=True)
        self._listener.start()

    def close(self) -> None:
        """End the process."""
        self._is_over = True
        self._process.kill()
        self._listener.join()

    def _listen(self) -> None:
        violation, errors = self._process.communicate()
        if self._is_over:
            return
        if self._process.returncode == 0:
            self._found(violation.strip())
        else:  # the run is judged at its end, too
            why = errors.strip().rpartition("\n")[2] or f"exit code {self._process.returncode}"
            self._say(f"no early end: {why}; this is a bug in labrys")


def print_first_violation(run: RunDirectory) -> None:
    """Follow the history of a run that goes on, until there is a violation."""
    keys = ChangedKeys(main_checker(run.spec()))
    decode = OpDecoder().decode_lines
    with run.history.open("rb") as file:
        for lines in whole_lines(file, more=_wait):
            for op in decode(lines):
                keys.see(op)
            began = time.monotonic()
            if finding := keys.judge():
                print(finding.message.partition("\n")[0])
                return
            time.sleep(time.monotonic() - began)  # it never uses more than half a core


def _wait() -> bool:
    time.sleep(_PAUSE_S)
    return True


if __name__ == "__main__":
    end_with_parent(signal.SIGKILL)
    os.nice(_NICENESS)
    print_first_violation(RunDirectory(Path(sys.argv[1])))
