"""The client of a system with `client_command`: a program that gets requests as JSON lines.

A process has one request open. Whenever that gets no proper answer the process is killed, so a late
answer has nowhere to go, and the outcome is unknown. Only what happens before a request is written
is definite.
"""

import os
import shlex
import shutil
import sys
import time
from collections.abc import Mapping, Sequence
from contextlib import closing, suppress
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Any, Final

import msgspec

from labrys.checkers.run.errors import BAD_COMPLETION, CLIENT_ENDED, CLIENT_STARTS
from labrys.control.errors import ClusterError
from labrys.control.systems.clients.line_process import LineProcess
from labrys.control.systems.process_system import Access, ProcessSystem
from labrys.workloads.client import IndefiniteError, UnavailableError
from labrys.workloads.lines.envelope import Body, error_of

START_S: Final = 30.0
"""How long a program may take to answer `init`."""
_GRACE_S: Final = 0.25
"""How much later than the time limit an answer may come: that of the program's own timeout."""
_TRIED_WITHIN_S: Final = 1.0
"""The time limit that the program is told at the set-up, where it gets no request."""
_FINAL_REFUSALS: Final = (10, 12)
"""The codes with which a program refuses `init` for what it says, and not for the node's state."""
_LINE_CHARS_MAX: Final = 200


class _Message(msgspec.Struct):
    body: Body


class _BrokenError(UnavailableError):
    """The program did not get through `init`, and the node cannot be the reason."""


class CommandClient:
    """A `Messenger`: the program of one worker, which talks to one node."""

    def __init__(self, system: ProcessSystem, node: str, access: Access) -> None:
        self._system = system
        self.node, self.nodes = node, system.nodes
        self._access = access
        self._process: LineProcess | None = None
        self._name = ""
        self._msg_id = 0
        self._init_due_s: float | None = None
        """None once it has answered `init`."""
        self._is_closed = False

    def open(self) -> None:
        """Start the program. A slow one goes on starting while its first operations fail."""
        self._is_closed = False
        margin_s = self._access._margin_s
        self._await_init(START_S if margin_s is None else margin_s - 2 * _GRACE_S)

    def request(self, body: Mapping[str, Any]) -> Body:
        process = self._await_init(self._access.left_s() / 2)
        if self._init_due_s is not None:
            raise UnavailableError(CLIENT_STARTS, "it has not answered init yet", reconnects=True)
        self._send(process, body)
        answer = self._answer(process, self._access.left_s() + _GRACE_S)
        if answer is None:
            raise self._given_up(process, "timeout", f"did not answer {body.get('type')} in time")
        return answer

    def close(self) -> None:
        """Kill the program; from any thread."""
        self._is_closed = True
        if (process := self._process) is not None:
            self._end(process)

    def _await_init(self, timeout_s: float) -> LineProcess:
        """Return the process, a new one if there is none. Raises UnavailableError."""
        process = self._process or self._start()
        if self._init_due_s is None:
            return process
        left_s = self._init_due_s - time.monotonic()
        try:
            answer = self._answer(process, min(timeout_s, left_s))
            if answer is None and time.monotonic() >= self._init_due_s:
                what = f"did not answer init within {START_S:g} s (does it flush its output?)"
                raise self._given_up(process, "timeout", what)
            if answer is not None:
                self._take_init(process, answer)
        except IndefiniteError as error:
            raise _BrokenError(error.code, error.message) from None
        return process

    def _take_init(self, process: LineProcess, answer: Body) -> None:
        if answer.get("type") == "init_ok":
            self._init_due_s = None
        elif answer.get("type") == "error" and answer.get("code") not in _FINAL_REFUSALS:
            self._end(process)
            error = error_of(answer)
            raise UnavailableError(error.code, error.message)
        else:
            shown = _shown(msgspec.json.encode(answer))
            raise self._given_up(process, BAD_COMPLETION, f"answered init with {shown}")

    def _start(self) -> LineProcess:
        if self._is_closed:
            raise UnavailableError("closed", "the client is closed")
        system, node = self._system, self.node
        init, argv = self._init(), _command(system, node)
        self._name = f"c{next(system._labrys_client_numbers)}"
        log = partial(_log, system._labrys_client_log, f"{self._name} {node}")
        try:
            process = self._process = LineProcess(argv, _folder(system), log)
        except (OSError, ValueError) as error:
            raise _BrokenError(CLIENT_ENDED, _not_started(argv[0], system, error)) from None
        self._msg_id, self._init_due_s = 0, time.monotonic() + START_S
        self._send(process, init)
        return process

    def _init(self) -> Body:
        system, access = self._system, self._access
        host, port = system.endpoint(self.node)
        endpoints = system._of_reachable(system.endpoint, system.nodes)
        return {
            "type": "init",
            "node_id": self.node,
            "node_ids": self.nodes,
            "host": host,
            "port": port,
            "endpoints": {node: {"host": h, "port": p} for node, (h, p) in endpoints.items()},
            "timeout_ms": max(round(access.timeout_s * 1000), 1),
            "consistency": access.consistency,
            "session": access.has_session,
        }

    def _send(self, process: LineProcess, body: Mapping[str, Any]) -> None:
        self._msg_id += 1
        numbered = {**body, "msg_id": self._msg_id}
        process.write(msgspec.json.encode({"src": self._name, "dest": self.node, "body": numbered}))

    def _answer(self, process: LineProcess, timeout_s: float) -> Body | None:
        """Return the answer to the open request; None if it has not come. Raises
        IndefiniteError."""
        try:
            line = process.read(timeout_s)
        except EOFError as end:
            raise self._given_up(process, CLIENT_ENDED, str(end)) from None
        if line is None:
            return None
        try:
            body = msgspec.json.decode(line, type=_Message).body
        except (msgspec.DecodeError, UnicodeError, RecursionError) as error:
            what = (
                f"printed {_shown(line)}, which is not a valid message ({error}); log to standard "
                "error"
            )
            raise self._given_up(process, BAD_COMPLETION, what) from None
        replied = body.get("in_reply_to")
        if type(replied) is not int or replied != self._msg_id:
            what = f"printed a body whose in_reply_to is not {self._msg_id}: {_shown(line)}"
            raise self._given_up(process, BAD_COMPLETION, what)
        return body

    def _given_up(self, process: LineProcess, code: str, what: str) -> IndefiniteError:
        """End the process, and return the error that says why."""
        self._end(process)
        last = " | ".join(line[:_LINE_CHARS_MAX] for line in process.last_lines)
        told = f"{self._name} {what}"
        return IndefiniteError(code, f"{told}; it logged: {last}" if last else told)

    def _end(self, process: LineProcess) -> None:
        self._process = None
        process.end()


def assert_starts(system: ProcessSystem) -> None:
    """Raise ClusterError unless the program answers `init`, if only that it cannot connect."""
    node, access = _first_node(system), Access(_TRIED_WITHIN_S)
    with closing(CommandClient(system, node, access)) as client, suppress(UnavailableError):
        try:
            client.open()
        except _BrokenError as error:
            command = shlex.join(first_command(system))
            raise ClusterError(
                f"the client `{command}` does not work: {error.message}. See "
                '"The protocol" in `labrys docs own-system`'
            ) from None


def first_command(system: ProcessSystem) -> list[str]:
    """Return the words that start the client of the first node."""
    return _command(system, _first_node(system))


def _command(system: ProcessSystem, node: str) -> list[str]:
    return [str(word) for word in system.client_command(node)]


def files_of(system: ProcessSystem) -> list[Path]:
    """Return the files that the command names: a run depends on them."""
    folder = _folder(system)
    program, *words = first_command(system)
    if program != sys.executable:  # which a run knows by its version
        words.insert(0, program if "/" in program else shutil.which(program) or "")
    named = (folder / word.rpartition("=")[2] for word in words)
    return [file for file in named if os.path.isfile(file) and os.access(file, os.R_OK)]


def _first_node(system: ProcessSystem) -> str:
    return system.nodes[0]


def _folder(system: ProcessSystem) -> Path:
    """Return the folder of the file that has `client_command`."""
    defining = next(each for each in type(system).__mro__ if "client_command" in vars(each))
    return Path(str(sys.modules[defining.__module__].__file__)).parent


def _not_started(program: str, system: ProcessSystem, error: Exception) -> str:
    if not isinstance(error, FileNotFoundError):
        return f"{program} cannot be started: {getattr(error, 'strerror', error)}"
    if "/" not in program:
        beside = (_folder(system) / program).exists()
        return f"there is no program {program} on PATH" + beside * f"; write ./{program}"
    if (_folder(system) / program).exists():
        return f"{program} cannot be started: its interpreter is missing"
    where = "" if os.path.isabs(program) else " beside the system's file"
    return (
        f"cannot find the program {program}{where}; build it before the test, or in the system's "
        "fetch() method"
    )


def _shown(line: bytes) -> str:
    return repr(line[:_LINE_CHARS_MAX].decode(errors="replace"))


def _log(file: Path | None, who: str, lines: Sequence[str]) -> None:
    """Without a file the lines go to standard error: in a simulation that is the clients' log."""
    with suppress(OSError):  # a full disk must not change an outcome
        if file is None:
            print("".join(f"{who} {line}\n" for line in lines), end="", file=sys.stderr, flush=True)
            return
        at = datetime.now(UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")
        with file.open("ab", buffering=0) as log:
            log.write("".join(f"{at} {who} {line}\n" for line in lines).encode())
