"""Gives nodes a private view of this machine's files, whose changes end with the run.

`keeper.py` builds the view. All nodes of a run share it, as they would share the machine.
"""

import marshal
import os
import shlex
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from contextvars import copy_context
from functools import cached_property
from pathlib import Path
from typing import Any, Final, TypeVar

from labrys.control.environments.base import Output
from labrys.control.environments.namespaces import mend
from labrys.control.environments.view import keeper
from labrys.control.environments.view.folders import Folders
from labrys.control.errors import MachineError

_T = TypeVar("_T")
_CLONE_FS: Final = 1 << 9
_CLOCK_OF_FILES: Final = 5
"""CLOCK_REALTIME_COARSE, which lags behind the usual clock."""
_REFUSALS: Final = ("Read-only file system", "Value too large for defined data type")
"""The second is how an overlay refuses a file whose owner or group it cannot copy."""
ADVICE: Final = "write below the node's home, or set shared_folder"


class Keeper:
    """The process that holds the views of one run after another."""

    def __init__(self, *, as_root: bool) -> None:
        """Start it. With `as_root`, an ordinary user appears as root in the views."""
        self._process = subprocess.Popen(
            [sys.executable, "-I", "-S", keeper.__file__, "root" if as_root else "same"],
            cwd="/",
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            start_new_session=True,  # Ctrl-C is for labrys alone.
        )
        self.pid = self._process.pid

    @cached_property
    def user_options(self) -> tuple[str, ...]:
        """The options with which `nsenter` enters its user namespace. Raises MachineError."""
        is_needed = self._answer()
        return (f"--user=/proc/{self.pid}/ns/user", "--preserve-credentials") if is_needed else ()

    def is_alive(self) -> bool:
        """Whether it can still build a view."""
        return self._process.poll() is None

    def build(self, plan: Mapping[str, Any]) -> tuple[bool, int]:
        """Build a view; see `keeper.py`. Raises MachineError."""
        _ = self.user_options  # That is its first answer.
        self._send(plan)
        answer: tuple[bool, int] = self._answer()
        return answer

    def leave(self) -> None:
        """End the view, without waiting for that."""
        self._send(None)

    def end(self) -> None:
        """End the process. Its view lasts as long as other processes are in it."""
        self._process.kill()
        self._process.communicate()

    def _send(self, message: Any) -> None:
        assert self._process.stdin is not None
        with suppress(BrokenPipeError):  # The next answer reports that.
            os.write(self._process.stdin.fileno(), marshal.dumps(message))

    def _answer(self) -> Any:
        assert self._process.stdout is not None
        try:
            answer = marshal.load(self._process.stdout)
        except EOFError:
            answer = "its process has ended"
        if isinstance(answer, str):
            raise _no_view(answer)
        return answer


class KeeperThread:
    """Holds one view in a thread, which starts faster, if labrys is root in its own namespaces.

    labrys then also sees what a node mounts below a shared mount.
    """

    user_options: tuple[str, ...] = ()

    def __init__(self) -> None:
        self._thread = ThreadPoolExecutor(1, "view")
        self.pid = self._thread.submit(threading.get_native_id).result()
        self._changes: list[int] = []

    def build(self, plan: Mapping[str, Any]) -> tuple[bool, int]:
        """Build the view; see `keeper.py`. Raises MachineError."""
        try:
            has_overlays, changes = self._thread.submit(keeper.Builder().build, **plan).result()
        except OSError as error:
            raise _no_view(str(error)) from error
        self._changes.append(changes)
        return has_overlays, changes

    def end(self) -> None:
        """End the thread. Its view lasts as long as processes are in it."""
        self._thread.shutdown()
        while self._changes:
            os.close(self._changes.pop())


def _no_view(why: str) -> MachineError:
    return MachineError(
        f"cannot give the nodes a private view of this machine's files: {why}{mend()}"
    )


class View:
    """The view of one run."""

    def __init__(
        self,
        held_by: Keeper | KeeperThread,
        folders: Folders,
        own: Mapping[str, Path],
        aliases: Mapping[str, Path] = {},
    ) -> None:
        """Build it. Raises MachineError.

        `own` has the real folders of the run, by their places in the view. `aliases` has further
        places for folders of the view.
        """
        self.pid = held_by.pid
        """A process or thread that is in the view."""
        self.began_ns = time.clock_gettime_ns(_CLOCK_OF_FILES)
        """The Unix time before which no node has changed a file."""
        self._shared = [*map(os.path.realpath, folders.shared)]
        shared = {path: path for path in self._shared}
        shared |= {os.path.realpath(place): str(source) for place, source in own.items()}
        wanted = *folders.project, os.getcwd(), os.path.expanduser("~"), tempfile.gettempdir()
        plan = {
            "wanted": [*map(str, wanted), sys.prefix],
            "read_only": [*map(os.path.realpath, folders.read_only)],
            "shared": [(source, place) for place, source in shared.items()],
            "aliases": [(os.path.realpath(source), place) for place, source in aliases.items()],
        }
        self._has_overlays, self._changes = held_by.build(plan)
        self.nsenter_options = (*held_by.user_options, f"--mount=/proc/{self.pid}/ns/mnt")
        """With these, a command starts in the view, in its root folder."""

    def path(self, inside: str | os.PathLike[str]) -> Path:
        """Return where labrys can read an absolute path of the view."""
        return Path(f"/proc/{self.pid}/root{os.path.realpath(inside)}")

    def is_shared(self, path: str) -> bool:
        """Whether a path lies in a folder that the system shares with this machine."""
        return any(map(Path(path).is_relative_to, self._shared))

    def changes(self) -> dict[str, tuple[int, int, int]]:
        """Return a value that differs after each change to a file of the view."""
        found = {}
        for folder, folders, files in os.walk(f"/proc/{self.pid}/fd/{self._changes}"):
            for path in (f"{folder}/{name}" for name in (*folders, *files)):
                facts = os.lstat(path)
                found[path] = facts.st_ino, facts.st_size, facts.st_ctime_ns
        return found

    def call(self, function: Callable[[], _T]) -> _T:
        """Call a function in a thread that is in the view, as are the threads that it starts.

        That is only possible if labrys is in the keeper's user namespace.
        """
        folder = os.getcwd()

        def inside() -> _T:
            with open(f"/proc/{self.pid}/ns/mnt", "rb") as mounts:
                keeper.call_libc("unshare", _CLONE_FS)
                keeper.call_libc("setns", mounts.fileno(), keeper.NEW_MOUNTS)
            with suppress(OSError):  # A node has removed it.
                os.chdir(folder)
            return function()

        return in_new_thread(inside)

    def remark_on(self, output: str) -> str:
        """Return an explanation to append if the output shows that the view has refused a write."""
        if not any(refusal in output for refusal in _REFUSALS):
            return ""
        where = "some of this machine's files" if self._has_overlays else "this machine's files"
        return f" (Linux offers no private view of {where}, so nodes cannot change them; {ADVICE})"


def with_remark(done: Output, remark_on: Callable[[str], str]) -> Output:
    """Return the result of a script, with a remark on its error if there is one."""
    said = (done.err or done.out).strip()
    remark = remark_on(said) if done.code else ""
    return Output(done.code, done.out, said + remark) if remark else done


def starting_here(script: str, home: str) -> str:
    """Let a script start in labrys's working directory, or in `home` if a node has removed that."""
    return f"cd {shlex.quote(os.getcwd())} 2>/dev/null || cd {shlex.quote(home)}; {script}"


def in_new_thread(function: Callable[[], _T]) -> _T:
    """Return the result of a function that changes what its thread may do."""
    with ThreadPoolExecutor(1) as pool:
        return pool.submit(copy_context().run, function).result()
