"""The process in which a worker of a cluster runs the seeds of one hunt with the user's files.

It sees these files at the user's paths, so its runs are those that the user's machine would make.
No module of one hunt is left for the next, and nothing stays on the worker when the process ends.
"""

import os
import socket
import subprocess
import sys
import threading
import weakref
from collections.abc import Callable, Mapping
from contextlib import ExitStack, suppress
from functools import cached_property, partial
from multiprocessing.connection import Connection, Pipe
from pathlib import Path
from typing import Any, TypeVar

from labrys.control.base.forking import Died, PipeEnd, Raised
from labrys.control.base.secrets import masking
from labrys.control.base.temporary import temporary_folder
from labrys.control.errors import LabrysError, MachineError
from labrys.control.hunt.dask import mounts
from labrys.control.hunt.dask.own_files import OwnFiles
from labrys.control.hunt.dask.rehearsal import rehearse
from labrys.control.scenario.resolve import fetch_for
from labrys.control.sim.programs.requirements import isolated
from labrys.control.spec.compose import contents, trees
from labrys.control.spec.project import secret_options
from labrys.control.spec.spec import Spec
from labrys.control.store.provenance import ignored

_R = TypeVar("_R")


class Visitor:
    """Dask copies it to each worker, and drops it when the hunt ends. That ends the process."""

    def __init__(self, own: OwnFiles, spec: Spec, stop: Callable[[], None]) -> None:
        """The process calls `stop` when it is interrupted, or when the worker has died."""
        self._own = own
        self._stop = stop
        self._spec = spec
        self._started: tuple[subprocess.Popen[bytes], PipeEnd] | None = None

    def __reduce__(self) -> tuple[Any, ...]:
        return Visitor, (self._own, self._spec, self._stop)

    @cached_property
    def folder(self) -> Path:
        """A folder that both the worker and the process see, if it is asked for before a call."""
        held = ExitStack()
        weakref.finalize(self, held.close)
        return held.enter_context(temporary_folder("visitor"))

    def call(self, work: Callable[[], _R], lent: Mapping[str, Path]) -> _R | Died[None]:
        """Return `work()`, computed in the process. Raises MachineError if it cannot run here.

        `lent` has the trees that the worker has borrowed for the hunt.
        """
        if self._started is None:
            self._start(lent)
        answer: _R | Died[None] = self._ask(work)
        return answer

    def interrupt(self) -> None:
        """Close the standard input of the process, from any thread."""
        if (started := self._started) is not None and started[0].stdin is not None:
            started[0].stdin.close()

    def _start(self, lent: Mapping[str, Path]) -> None:
        needs_mounts = not mounts.is_here(self._own.tree)
        around = isolated(os.geteuid() == 0) if needs_mounts else ()
        ours, theirs = Pipe()
        with theirs:
            try:
                process = subprocess.Popen(
                    [*around, sys.executable, "-P", "-m", __name__, str(theirs.fileno())],
                    stdin=subprocess.PIPE,
                    pass_fds=[theirs.fileno()],
                )
            except OSError as error:
                raise _no_mounts(str(error)) from error
        threading.Thread(target=process.wait, daemon=True).start()  # so that it leaves no zombie
        weakref.finalize(self, ours.close)
        self._started = process, ours
        try:
            move_in = partial(_move_in, self._own, self._spec, self._stop, needs_mounts, lent)
            died = self._ask(move_in)
            if died is not None:
                raise _no_mounts(f"`{' '.join(around) or sys.executable}` ended with {died}")
        except BaseException:
            self._started = None
            ours.close()
            raise

    def _ask(self, work: Callable[[], Any]) -> Any:
        assert self._started is not None
        process, pipe = self._started
        try:
            pipe.send(work)
            answer = pipe.recv()
        except (EOFError, OSError):
            self._started = None
            return Died(None, process.wait())
        return answer.again() if isinstance(answer, Raised) else answer


def _no_mounts(why: str) -> MachineError:
    return MachineError(
        f"--cluster: the worker on {socket.gethostname()} cannot mount your files: {why}; run "
        "`labrys doctor` on that host to see what is missing"
    )


# ---- in the process ------------------------------------------------------------------------------


def _serve(pipe: PipeEnd) -> None:
    with suppress(EOFError, ConnectionError, KeyboardInterrupt):  # the hunt or the worker has ended
        while True:
            work = pipe.recv()
            try:
                answer = work()
            except Exception as error:
                answer = Raised(error)
            pipe.send(answer)


def _move_in(
    own: OwnFiles,
    spec: Spec,
    stop: Callable[[], None],
    needs_mounts: bool,
    lent: Mapping[str, Path],
) -> None:
    """Take over the user's files and folder. Raises MachineError unless the test is the same."""
    if needs_mounts:
        try:
            mounts.show(own.tree)
        except OSError as error:
            raise _no_mounts(str(error)) from error
    os.chdir(own.cwd)
    contents.known.update(own.rehearsal.contents)
    trees.borrowed.update(lent)
    os.environ.update(own.rehearsal.variables)
    masking.adopt(own.rehearsal.labels)
    ignored.on_users_machine.update(own.rehearsal.ignored)
    secret_options.may_remember = False
    sys.path += [folder for folder in own.python_path if folder not in sys.path]
    os.environ["PATH"] = os.pathsep.join([*own.path, *os.get_exec_path()])
    # Only if necessary: `fetch` may compile a program that was sent, or needs tools.
    if _difference(own, spec, fetches=False) and (found := _difference(own, spec, fetches=True)):
        raise MachineError(
            f"--cluster: the test behaves differently on the worker on {socket.gethostname()}: "
            f"{found}. The worker may lack a package, a program or a file that labrys does not "
            'send; see "On a Dask cluster" in `labrys docs hunt-reference`'
        )

    def await_interrupt() -> None:
        os.read(0, 1)
        stop()

    threading.Thread(target=await_interrupt, daemon=True).start()


def _difference(own: OwnFiles, spec: Spec, *, fetches: bool) -> str | None:
    try:
        if fetches:
            fetch_for(spec)
        return rehearse(spec).difference(own.rehearsal)
    except LabrysError as error:
        return str(error)


if __name__ == "__main__":
    os.set_inheritable(int(sys.argv[1]), False)
    _serve(Connection(int(sys.argv[1])))
