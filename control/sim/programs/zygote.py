"""Starts the processes of simulated runs; see `labrys.control.sim.programs.guest.zygote`.

One zygote serves all runs of a hunt, one after the other, so that modules are imported once.

The files of the nodes are in a folder in memory with a random name. In the processes this folder is
/dev/shm, and the folder with the user's file is /dev/shm/system. So all paths are the same in each
run, wherever it is started. All else is the run's private view of this machine's files.
"""

import atexit
import importlib.util
import marshal
import os
import shutil
import socket
import struct
import subprocess
import sys
from collections.abc import Iterable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any, Final

from labrys.control.base.host.cores import current_core
from labrys.control.base.temporary import MEMORY, temporary_folder
from labrys.control.environments.scripts import search_path
from labrys.control.environments.view.view import Keeper
from labrys.control.errors import MachineError
from labrys.control.sim.programs import requirements

PLACE: Final = str(MEMORY)
"""Where processes find the folder of the run."""
SYSTEM: Final = f"{PLACE}/system"
"""Where they find the folder of the user's file."""
BUSY_S: Final = 20
"""How long a process may compute without waiting for anything."""
_LIBRARY: Final = "guest.so"
ONE_THREAD: Final = dict.fromkeys(
    ("OPENBLAS_NUM_THREADS", "MKL_NUM_THREADS", "OMP_NUM_THREADS"), "1"
)
"""Lets numpy and its like do without threads of their own."""
_ENVIRON: Final = (
    f"LD_PRELOAD={PLACE}/{_LIBRARY}",
    "LC_ALL=C.UTF-8",
    *(f"{name}={value}" for name, value in ONE_THREAD.items()),
)
"""Without a locale Python adds one, so an interpreter that begins again would find another
environment."""
_BEGIN: Final = """
mount --bind "$1" "$2" && shift 2 || exit 1
ulimit -S -s 8192
echo mounted
read -r modules && exec "$@" "$modules" first </dev/null >&2
"""
"""Runs in its own mounts. Its first arguments are the folder of the run and its place.
Addresses of libraries depend on the limit of the stack."""


@contextmanager
def one_core() -> Iterator[None]:
    """Keep this thread, and the processes that it starts, on one core.

    Those of a simulated run take turns, and need a quarter less CPU time if no other core has to
    wake up for each. It is the core that Linux has chosen, so that two commands side by side
    rarely share one.
    """
    cores = os.sched_getaffinity(0)
    os.sched_setaffinity(0, {current_core()})
    try:
        yield
    finally:
        os.sched_setaffinity(0, cores)


_idle: "dict[int, Zygote]" = {}
"""The zygote of the run before, for the next one, by the process of labrys that owns it."""


@contextmanager
def lent_zygote() -> "Iterator[Zygote]":
    """Lend a zygote to one run, and keep it for the next one of this process.

    Raises MachineError if this machine lacks something.
    """
    zygote = _idle.pop(os.getpid(), None)
    if zygote is not None and not zygote.is_alive():
        zygote.end()
        zygote = None
    zygote = zygote or Zygote()
    try:
        yield zygote
        zygote.tidy_up()
    except BaseException:
        zygote.end()
        raise
    end_idle_zygote()
    _idle[os.getpid()] = zygote


@atexit.register
def end_idle_zygote() -> None:
    """End the zygote that no run uses."""
    zygote = _idle.pop(os.getpid(), None)
    if zygote is not None:
        zygote.end()


class Zygote:
    """Forks processes that have all modules imported, in a folder in memory."""

    def __init__(self) -> None:
        """Raises MachineError if this machine lacks something."""
        obstacle = requirements.obstacle()
        if obstacle is not None:
            raise MachineError(f"--env sim: a program cannot be simulated here: {obstacle}")
        self._left = ExitStack()
        """What `end` has to remove."""
        self.root = self._left.enter_context(temporary_folder("sim", MEMORY))
        """The folder, as labrys sees it."""
        self._errors = self.root / "zygote.log"
        self._imported = self.root / "imported"
        """The file with the names of all imported files."""
        self._prepared: list[str] | None = None
        """The modules that it has imported."""
        try:
            self.keeper = Keeper(as_root=True)
            """It holds the view of each run, which a process enters after its fork."""
            self._left.callback(self.keeper.end)
            (self.root / _LIBRARY).write_bytes(requirements.library())
            (self.root / Path(SYSTEM).name).mkdir()
            self.own_files = {self._errors, self._imported, *self.root.iterdir()}
            self._start()
        except BaseException:
            self._left.close()
            raise

    def _start(self) -> None:
        greenlet = importlib.util.find_spec("greenlet")
        assert greenlet is not None, "labrys needs greenlet"
        assert greenlet.origin is not None, "greenlet has no files"
        self._imported.unlink(missing_ok=True)
        self._door, theirs = socket.socketpair()
        with theirs, self._errors.open("wb") as errors:
            self._process: subprocess.Popen[bytes] = subprocess.Popen(
                [
                    *("nsenter", *self.keeper.user_options, "unshare", "--mount"),
                    *("/bin/sh", "-c", _BEGIN, "sh", self.root, PLACE),
                    *requirements.FIXED_ADDRESSES,
                    *("env", "-i", *_ENVIRON, sys.executable, "-I", "-S"),
                    Path(__file__).parent / "guest" / "zygote.py",
                    *(f"{theirs.fileno():04}", Path(greenlet.origin).parent.parent),
                ],
                cwd="/",
                env={"PATH": search_path()},
                pass_fds=[theirs.fileno()],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=errors,
                start_new_session=True,  # Ctrl-C is for labrys alone
            )
        assert self._process.stdout is not None
        if not self._process.stdout.readline():
            raise self._failure()

    @property
    def pid(self) -> int:
        """The process that has imported the modules."""
        return self._process.pid

    def is_alive(self) -> bool:
        """Whether it can serve another run."""
        return self._process.poll() is None and self.keeper.is_alive()

    def begin(self, modules: Iterable[str]) -> None:
        """Let it import modules, unless it has. Call this before `fork`."""
        names = sorted({*modules})
        if self._prepared is not None and (self._prepared != names or self._is_outdated()):
            self._stop()
            self._start()
            self._prepared = None
        if self._prepared is None:
            self._prepared = names
            assert self._process.stdin is not None
            self._process.stdin.write(",".join(names).encode() + b"\n")
            self._process.stdin.flush()

    def _is_outdated(self) -> bool:
        """Whether an imported file has changed since, as it may in a notebook."""
        try:
            imported_at = os.path.getmtime(self._imported)
            files = self._imported.read_text().splitlines()
            return any(os.path.getmtime(file) > imported_at for file in files)
        except FileNotFoundError:
            return True

    def fork(self, wish: dict[str, Any]) -> tuple[int, int]:
        """Start a process; return its pid, and the file by which it talks to labrys.

        `wish` has what `labrys.control.sim.programs.guest.life` asks for. Raises MachineError.
        """
        pid, ours = self.fork_waiting()
        told = marshal.dumps(wish)
        ours.sendall(len(told).to_bytes(4, "little") + told)
        return pid, ours.detach()

    def fork_waiting(self) -> tuple[int, socket.socket]:
        """Start a process that waits for its wish. Raises MachineError."""
        ours, theirs = socket.socketpair()
        with theirs:
            try:
                socket.send_fds(self._door, [b"f"], [theirs.fileno()])
                pid = int.from_bytes(self._door.recv(4), "little")
            except OSError:
                pid = 0
        if not pid:
            raise self._failure()
        ours.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, struct.pack("ll", BUSY_S, 0))
        return pid, ours

    @property
    def nsenter_options(self) -> tuple[str, ...]:
        """With these, a command finds the run's folder at `PLACE`, but is not in the view."""
        return (*self.keeper.user_options, f"--mount=/proc/{self.pid}/ns/mnt")

    def tidy_up(self) -> None:
        """Remove the files of a run."""
        for path in {*self.root.iterdir()} - self.own_files:
            if path.is_dir() and not path.is_symlink():
                try:
                    shutil.rmtree(path)
                except PermissionError:  # a program has made a folder read-only
                    subprocess.run(["chmod", "-R", "u+rwX", path], check=False)
                    shutil.rmtree(path)
            else:
                path.unlink()

    def end(self) -> None:
        """End it, and all its processes, and remove its folder."""
        self._stop()
        self._left.close()

    def _stop(self) -> None:
        self._door.close()
        self._process.kill()
        self._process.communicate()

    def _failure(self) -> MachineError:
        said = self._errors.read_text(errors="replace").strip()[-500:]
        return MachineError(f"--env sim: the Python process that starts the nodes exited: {said}")
