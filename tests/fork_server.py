"""Starts `labrys` commands from a process that has already imported labrys.

A fresh interpreter spends half a CPU second on imports. While `installed()` is active, `subprocess`
starts `labrys`, `python -m labrys` and `python -m pytest` as forks of a server instead. Such a fork
is a real child of the test's process, with the arguments, environment, directory and standard
streams that the test gave, so it can be waited for and signalled as usual.

The same holds for `python -c` with code that begins with `MAY_BE_FORKED`. A command gets a fresh
interpreter if a fork would differ, for example if it changes a variable that Python reads at start.
"""

import ctypes
import gc
import importlib
import inspect
import json
import os
import re
import runpy
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from random import Random
from types import SimpleNamespace
from typing import Any

MAY_BE_FORKED = "# This program may be forked from a process that has imported labrys.\n"
_LABRYS = str(Path(sys.executable).with_name("labrys"))
_READ_AT_START = re.compile(r"PYTHON|LD_|LC_|LANG")
_IMPORTED = """
    cli.main  cli.stored_runs.export  cli.stored_runs.show  experiments.regression.regression_search
    experiments.replay.replay  experiments.shrinking.command  experiments.single  hunt.command
    judging.offline.check  judging.rules.order  report.data.build  run.lifecycle  sim.native.guest
    sim.programs.stage  sim.raftkv.stage  suite.flags  suite.running  systems.builtin.raftkv
    systems.clients.json_client
"""
"""The modules of `labrys.control` that most commands import, with all that these import."""
_PR_SET_CHILD_SUBREAPER = 36
_LONGEST_REQUEST = 200_000
_seeds = Random()


class ForkServers:
    """Two servers that take turns, so that consecutive commands have different hash seeds."""

    def __init__(self) -> None:
        self.is_enabled = True
        self._environ = dict(os.environ)
        self._place = _place()
        self._servers: list[tuple[subprocess.Popen[bytes], socket.socket]] = []
        self._lock = threading.Lock()

    @contextmanager
    def installed(self) -> Iterator["ForkServers"]:
        """Route suitable commands to the servers, which start with the first ones."""
        execute = subprocess.Popen._execute_child
        signature = inspect.signature(execute)

        def execute_or_fork(process: Any, *args: Any, **kwargs: Any) -> None:
            call = signature.bind(process, *args, **kwargs).arguments
            if not (self.is_enabled and self._serves(call)):
                return execute(process, *args, **kwargs)
            sys.audit("subprocess.Popen", call["args"][0], call["args"], call["cwd"], call["env"])
            process.pid = self._fork(call)
            process._child_created = True
            pipes = ("p2cread", "p2cwrite", "c2pread", "c2pwrite", "errread", "errwrite")
            return process._close_pipe_fds(*(call[name] for name in pipes))

        subprocess.Popen._execute_child = execute_or_fork
        try:
            yield self
        finally:
            subprocess.Popen._execute_child = execute
            for server, connection in self._servers:
                connection.close()
                server.kill()
                server.wait()

    def _serves(self, call: Mapping[str, Any]) -> bool:
        if not isinstance(call["args"], list | tuple):
            return False
        words = [str(word) for word in call["args"][:3]]
        modules = ([sys.executable, "-m", "labrys"], [sys.executable, "-m", "pytest"])
        special = ("executable", "preexec_fn", "pass_fds", "shell")
        is_code = words[:2] == [sys.executable, "-c"] and words[-1].startswith(MAY_BE_FORKED)
        return (
            (words[:1] == [_LABRYS] or words in modules or is_code)
            and not any(call[name] for name in special)
            and (call["uid"], call["umask"], call["process_group"]) == (None, -1, -1)
            and _read_at_start(_environ_of(call)) == _read_at_start(self._environ)
            and _place() == self._place
        )

    def _fork(self, call: Mapping[str, Any]) -> int:
        request = {
            "argv": [os.fsdecode(word) for word in call["args"]],
            "new session": call["start_new_session"],
            "seeds": str(_seeds.random()),
            "cwd": os.path.abspath(call["cwd"] or "."),
            "environ": {name: os.fspath(value) for name, value in _environ_of(call).items()},
        }
        given = (call["p2cread"], call["c2pwrite"], call["errwrite"])
        streams = [own if fd == -1 else fd for own, fd in enumerate(given)]
        with self._lock:
            self._servers.append(self._servers.pop(0) if len(self._servers) == 2 else self._start())
            connection = self._servers[-1][1]
            with _adopting_orphans():
                socket.send_fds(connection, [json.dumps(request).encode()], streams)
                return int(connection.recv(20))

    def _start(self) -> tuple["subprocess.Popen[bytes]", socket.socket]:
        ours, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
        with theirs:
            command = [sys.executable, "-P", __file__, str(theirs.fileno())]
            environ = {**self._environ, "ROOM_FOR_VARIABLES": " " * 50_000}
            server = subprocess.Popen(command, pass_fds=[theirs.fileno()], env=environ, cwd="/")
        assert ours.recv(20) == b"ready", "the fork server did not start; see its stderr"
        return server, ours


def _environ_of(call: Mapping[str, Any]) -> Mapping[str, str]:
    return os.environ if call["env"] is None else call["env"]


def _read_at_start(environ: Mapping[str, str]) -> dict[str, str]:
    return {name: value for name, value in environ.items() if _READ_AT_START.match(name)}


def _place() -> object:
    """Return what a child inherits from this thread and a fork of the server would not."""
    limits = Path("/proc/self/limits").read_text()
    return os.getpid(), os.readlink("/proc/thread-self/ns/net"), os.sched_getaffinity(0), limits


@contextmanager
def _adopting_orphans() -> Iterator[None]:
    """Become the parent of any descendant whose own parent ends during this block."""
    prctl = ctypes.CDLL(None).prctl
    prctl(_PR_SET_CHILD_SUBREAPER, *map(ctypes.c_ulong, (1, 0, 0, 0)))
    try:
        yield
    finally:
        prctl(_PR_SET_CHILD_SUBREAPER, *map(ctypes.c_ulong, (0, 0, 0, 0)))


def pin_seeds(origin: str) -> None:
    """Derive from `origin` the seeds that labrys draws from now on, here and in forked commands.

    A short run is inconclusive with a few seeds, so a test without `--seed` would be flaky.
    """
    _seeds.seed(origin)
    for name in ("scenario.resolve", "suite.running"):
        module = importlib.import_module(f"labrys.control.{name}")
        module.secrets = SimpleNamespace(randbelow=_seeds.randrange)


def warm_up() -> None:
    """Compute once what every run would compute again in its own process."""
    from labrys.control.base.fingerprint import fingerprint
    from labrys.control.errors import MachineError
    from labrys.control.nemesis import shim
    from labrys.control.sim.programs import requirements

    fingerprint()
    with suppress(MachineError):  # without a compiler
        requirements.library()
        shim.build()


# ---- the server ----------------------------------------------------------------------------------


def _serve(connection: socket.socket) -> tuple[dict[str, Any], list[int]]:
    """Fork twice per request, so that the test adopts the grandchild. Only that one returns."""
    connection.send(b"ready")
    while True:
        message, streams, _, _ = socket.recv_fds(connection, _LONGEST_REQUEST, 3)
        if not message:
            os._exit(0)
        pid_out, pid_in = os.pipe()
        if (middle := os.fork()) == 0:
            middle, request = os.getpid(), json.loads(message)
            if os.fork():
                os._exit(0)
            if request["new session"]:
                os.setsid()
            _set_environ(request["environ"])
            os.write(pid_in, b"%d" % os.getpid())
            os.close(pid_out)
            os.close(pid_in)
            while os.getppid() == middle:
                time.sleep(0.001)
            return request, streams
        os.waitpid(middle, 0)
        for fd in (pid_in, *streams):
            os.close(fd)
        connection.send(os.read(pid_out, 20))
        os.close(pid_out)


def _set_environ(environ: Mapping[str, str]) -> None:
    """Replace the variables, also in /proc, where tests look for the processes of a run."""
    if environ.get("PATH") != os.environ.get(
        "PATH"
    ):  # The command may be meant to lack a compiler.
        sys.modules["labrys.control.nemesis.shim"].compile_c.cache_clear()
    os.environ.clear()
    os.environ.update(environ)
    fields = Path("/proc/self/stat").read_text().rpartition(")")[2].split()
    start, end = int(fields[47]), int(fields[48])
    block = b"".join(b"%s=%s\0" % pair for pair in os.environb.items())
    assert len(block) <= end - start, "the variables of the command are too long"
    ctypes.memmove(start, block.ljust(end - start, b"\0"), end - start)


def _run(request: dict[str, Any], streams: list[int]) -> None:
    """Do what the interpreter does for the command."""
    for number, name in enumerate(("stdin", "stdout", "stderr")):
        os.dup2(streams[number], number)
        os.close(streams[number])
        old = getattr(sys, name)
        is_by_line = name == "stderr" or os.isatty(number)
        new = open(  # noqa: SIM115 (it stays open to the end)
            number, old.mode, 1 if is_by_line else -1, old.encoding, old.errors, "\n", closefd=False
        )
        setattr(sys, name, new)
        setattr(sys, f"__{name}__", new)
    os.chdir(request["cwd"])
    time.tzset()
    pin_seeds(request["seeds"])
    tempfile.tempdir = None
    program, *words = request["argv"]
    if program == _LABRYS:
        sys.argv = [program, *words]
        sys.path.insert(0, os.path.dirname(program))
        sys.modules["labrys.control.cli.main"].main()
    elif words[0] == "-c":
        sys.argv = ["-c", *words[2:]]
        sys.path.insert(0, "")
        exec(words[1], {"__name__": "__main__"})
    else:
        sys.argv = words[1:]
        sys.path.insert(0, os.getcwd())
        runpy.run_module(words[1], run_name="__main__", alter_sys=True)


if __name__ == "__main__":
    gc.disable()
    for _name in _IMPORTED.split():
        importlib.import_module(f"labrys.control.{_name}")
    warm_up()
    gc.freeze()
    gc.enable()
    with socket.socket(fileno=int(sys.argv[1])) as _connection:
        _command = _serve(_connection)
    _run(*_command)
