"""Runs a command line in the control container, so that it looks like a command of this machine."""

import csv
import io
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from secrets import token_hex
from typing import Any, Final

from labrys.control.base.host import relaunched
from labrys.control.cli.relaunch import entry, image, packages, project
from labrys.control.environments.backends import backend_of
from labrys.control.environments.docker import engine
from labrys.control.errors import EXIT_INTERRUPTED, MachineError
from labrys.control.systems.install.packages import cache

_SIMULATING: Final = ("hunt", "shrink", "doctor")
"""These commands use the simulator even for real nodes. The others ask when they need it."""
_PRIVILEGES: Final = (
    *(f"--cap-add={name}" for name in ("SYS_ADMIN", "NET_ADMIN", "SYS_PTRACE")),
    *(f"--security-opt={name}=unconfined" for name in ("seccomp", "apparmor", "systempaths")),
    "--device=/dev/fuse",
)
"""What namespaces, mounts and fixed addresses need. That is less than `--privileged`."""
_FORWARDED: Final = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
_POLL_S: Final = 0.05
_KILLED: Final = 128 + signal.SIGKILL


def run(words: Sequence[str], given: Mapping[str, Any], say: Callable[[str], None]) -> int:
    """Return the exit code of the command. Raises UsageError and MachineError."""
    folder = project.folder_of(given)
    if shutil.which("docker") is None:
        raise MachineError(
            "the engine runs in a virtual machine, so labrys has to run in a container, which "
            "needs the command `docker`; install Docker's client"
        )
    names = project.mentioned(words, given, folder)
    tag = image.ensure(packages.needed(names), say)
    # `labrys doctor` tries the simulator, but `labrys doctor docker` does not.
    is_privileged = words[0] in _SIMULATING and not backend_of(given.get("what")).uses_docker
    rights = ", with the privileges that simulation needs" if is_privileged else ""
    say(f"labrys: the engine is in a virtual machine, so this command runs in a container{rights}")
    options = _options(folder, project.variables(names))
    code = _start(tag, words, options, is_privileged=is_privileged)
    if code == relaunched.UnprivilegedError.exit_code and not is_privileged:
        say("labrys: the container restarts with the privileges that simulation and netns need")
        code = _start(tag, words, options, is_privileged=True)
    if code == entry.NOT_STARTED:
        raise MachineError(
            f"the control container did not start. It needs {folder} and {_home()} in the engine's "
            "virtual machine; share them in Docker Desktop's settings or with `colima start "
            "--mount`. If the engine is on another machine, run labrys there"
        )
    if code == _KILLED:
        raise MachineError(
            "the control container was killed, perhaps because the engine's virtual machine has "
            "too little memory; `labrys heal` removes the nodes"
        )
    return code


def _home() -> Path:
    """Return the container's part of the cache. What is compiled there works only in Linux."""
    return cache().with_name("container")


def _options(folder: Path, variables: Sequence[str]) -> list[str]:
    try:
        _home().mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise MachineError(
            f"{_home()}: {error.strerror}; set XDG_CACHE_HOME to a folder that you can write to"
        ) from error
    # The project's own packages may be installed from its sources.
    sources = [
        path
        for path in sys.path[1:]
        if Path(path).is_relative_to(folder) and not Path(path).is_relative_to(sys.prefix)
    ]
    settings = [*variables, f"HOME={_home()}", *[f"PYTHONPATH={':'.join(sources)}"] * bool(sources)]
    mounts = [(entry.SOCKET, entry.SOCKET), (folder, folder), (_home().resolve(), _home())]
    return [
        *(f"--mount={_fields('type=bind', f'src={src}', f'dst={dst}')}" for src, dst in mounts),
        *(f"--env={setting}" for setting in settings),
        f"--workdir={Path.cwd()}",
        "--tmpfs=/dev/shm:rw,exec,mode=1777",
        "--security-opt=label=disable",
        "--log-driver=none",
    ]


def _fields(*values: str) -> str:
    """Return the values as one line of CSV, because a folder's name may contain a comma."""
    csv.writer(line := io.StringIO(), lineterminator="").writerow(values)
    return line.getvalue()


def _start(tag: str, words: Sequence[str], options: Sequence[str], *, is_privileged: bool) -> int:
    name = f"{image.REPOSITORY}-{token_hex(4)}"
    place = relaunched.PRIVILEGED if is_privileged else relaunched.CONTAINER
    has_terminal = _has_terminal()
    reads_input = has_terminal or not {"-", "/dev/stdin"}.isdisjoint(words)
    switches = dict.fromkeys(_PRIVILEGES, is_privileged) | {
        "--tty": has_terminal,
        "--interactive": reads_input,
    }
    variables = os.environ | {"DOCKER_HOST": engine.endpoint()["base_url"]}
    variables.pop("DOCKER_CONTEXT", None)
    with (
        tempfile.NamedTemporaryFile(prefix="token-", dir=_home()) as token,
        _removed_at_the_end(name, variables),
        _caught_signals() as caught,
    ):
        command = [
            *("docker", "run", "--rm", "--init", "--pull=never", "--sig-proxy=false"),
            *(
                f"--name={name}",
                f"--env={relaunched.NAME}={name}",
                f"--env={relaunched.PLACE}={place}",
            ),
            *(switch for switch, is_on in switches.items() if is_on),
            *(*options, tag, token.name, *words),
        ]
        # A terminal passes Ctrl-C on as a byte. Otherwise only this process is to get the signal.
        client = subprocess.Popen(command, env=variables, start_new_session=not has_terminal)
        while client.poll() is None:
            if caught and _signal(name, caught[0], variables):
                caught.pop(0)
            with suppress(subprocess.TimeoutExpired):
                client.wait(_POLL_S)
    is_interrupted = client.returncode - 128 in _FORWARDED  # before labrys could handle it
    return EXIT_INTERRUPTED if is_interrupted else client.returncode


def _has_terminal() -> bool:
    return all(map(os.isatty, range(3))) and os.tcgetpgrp(0) == os.getpgrp()


def _signal(name: str, number: int, variables: Mapping[str, str]) -> bool:
    """Send a signal to the container; return False if it does not run yet."""
    command = ["docker", "kill", f"--signal={signal.Signals(number).name}", name]
    done = subprocess.run(command, env=variables, capture_output=True, start_new_session=True)
    return done.returncode == 0


@contextmanager
def _caught_signals() -> Iterator[list[int]]:
    caught: list[int] = []
    heard = [number for number in _FORWARDED if signal.getsignal(number) is not signal.SIG_IGN]
    before = {each: signal.signal(each, lambda number, _: caught.append(number)) for each in heard}
    try:
        yield caught
    finally:
        for number, handler in before.items():
            signal.signal(number, handler)


@contextmanager
def _removed_at_the_end(name: str, variables: Mapping[str, str]) -> Iterator[None]:
    """Have a shell remove the container when its input ends, so also if this process is killed."""
    with subprocess.Popen(
        ["sh", "-c", 'read -r _; exec docker rm --force "$0"', name],
        stdin=subprocess.PIPE,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        env=variables,
        start_new_session=True,
    ):
        yield
