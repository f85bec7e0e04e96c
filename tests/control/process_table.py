"""Which processes a command has, and whether it leaves any."""

import os
import signal
import subprocess
from contextlib import suppress
from pathlib import Path

from tests.whole_runs import LABRYS, eventually

from labrys.control.base.forking import _is_running


def family(pid: int) -> list[int]:
    """Return a process and all its descendants."""
    found = [pid]
    for each in found:
        with suppress(OSError):
            for children in Path(f"/proc/{each}/task").glob("*/children"):
                found += map(int, children.read_text().split())
    return found


def held_folders(pids: list[int]) -> set[Path]:
    """Return the temporary folders of labrys that these processes have open."""
    found = set()
    for pid in pids:
        with suppress(OSError):
            for link in Path(f"/proc/{pid}/fd").iterdir():
                with suppress(OSError):
                    found.add(link.readlink())
    return {path for path in found if path.match("labrys-*.tmp")}


class Endless:
    """A command of labrys in a session of its own, which only a signal ends."""

    def __init__(self, folder: Path, *words: str, **environ: str) -> None:
        self._folder = folder
        self._family: list[int] = []
        self.process = subprocess.Popen(
            [LABRYS, *words], cwd=folder, env={**os.environ, **environ}, start_new_session=True,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
        )  # fmt: skip

    def __enter__(self) -> "Endless":
        return self

    def __exit__(self, *error: object) -> None:
        if self.process.poll() is None:
            self._family += family(self.process.pid)
        for pid in filter(_is_running, self._family):
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        self.process.__exit__(None, None, None)

    def await_file(self, pattern: str) -> None:
        eventually(lambda: any(self._folder.glob(pattern)), pattern, alive=self.process)

    def end(self, number: int) -> str:
        """Send one signal, SIGINT to the group as a terminal does; return the output.

        Asserts that it ends in order and leaves nothing.
        """
        self._family = family(self.process.pid)
        folders = held_folders(self._family)
        (os.killpg if number == signal.SIGINT else os.kill)(self.process.pid, number)
        out, _ = self.process.communicate(timeout=60)
        eventually(lambda: not any(map(_is_running, self._family)), "the end of its processes")
        assert "Traceback" not in out, out
        if number != signal.SIGKILL:
            assert self.process.returncode == 130, out
            assert not any(folder.exists() for folder in folders), folders
        return out
