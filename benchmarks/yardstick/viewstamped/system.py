"""Tests the store in this folder, Viewstamped Replication in Go, as its author would.

labrys hunt --system benchmarks/yardstick/viewstamped/system.py --system-option flaw=stale-read
"""

import hashlib
import json
import math
import os
import shutil
import socket
import subprocess
import time
import uuid
from collections.abc import Mapping, Sequence
from contextlib import closing, suppress
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, ClassVar, Final

from labrys.system import (
    Access,
    DefiniteError,
    IndefiniteError,
    MachineError,
    ProcessSystem,
    UnavailableError,
    UsageError,
    conda,
)

_FOLDER: Final = Path(__file__).parent
_PROGRAM: Final = "viewstamped"
_RESEND_AFTER_S: Final = 0.5
_RECONNECT_AFTER_S: Final = 0.1
_STEPS: Final = {"r": "get", "w": "put", "append": "append"}


class Viewstamped(ProcessSystem):
    """One replica on each node."""

    offers = frozenset({"get", "put", "cas", "append", "add", "txn", "session"})
    keeps_data_s = math.inf
    followers_refuse = True
    option_defaults: ClassVar = {"flaw": None}

    @classmethod
    def check_options(cls, options: Mapping[str, Any]) -> None:
        """Refuse a flaw that the store does not have."""
        flaws = sorted(spec.stem for spec in _FOLDER.glob("bugs/*.yaml"))
        # The copy of this file in a stored run has no folder of bugs beside it.
        if flaws and options["flaw"] and options["flaw"] not in flaws:
            raise UsageError(f"flaw={options['flaw']}: must be the name of a script in bugs/")

    @classmethod
    def fetch(cls, env: object, options: Mapping[str, Any]) -> None:
        """Build the program."""
        _built()

    def install(self, node: str) -> None:
        """Upload the program."""
        self.upload(node, {_PROGRAM: _built().read_bytes()})
        self.run(node, f"chmod +x {self.home(node)}/{_PROGRAM}")

    def command(self, node: str) -> list[str]:
        """Return the start command."""
        return [
            *(f"{self.home(node)}/{_PROGRAM}", "-replica", str(self.nodes.index(node))),
            *("-hosts", ",".join(map(self.address, self.nodes)), "-port", str(self.port)),
            *("-data", self.data_dir(node), f"-flaw={self.options['flaw'] or ''}"),
        ]

    def data_dir(self, node: str) -> str:
        """Return the folder with journal, checkpoint and view."""
        return f"{self.home(node)}/data"

    def client(self, node: str, access: Access) -> "ViewstampedClient":
        """Return a client of one replica."""
        return ViewstampedClient(self.endpoint(node), access)

    def health(self, node: str) -> str | None:
        """Return None if the node takes a write, or is a backup while another one does."""
        problem = self._try_write(node)
        if problem != "not-primary":
            return problem
        is_served = any(self._try_write(other) is None for other in self.nodes if other != node)
        return None if is_served else "no primary takes a write"

    def _try_write(self, node: str) -> str | None:
        try:
            with closing(self.client(node, Access(timeout_s=1.0))) as client:
                client.open()
                client.put("health", node)
        except (DefiniteError, IndefiniteError) as error:
            return error.code
        return None


class ViewstampedClient:
    """Lines of JSON on one connection. In a session it repeats a write that gets no reply."""

    def __init__(self, endpoint: tuple[str, int], access: Access) -> None:
        """Talk to the replica at `endpoint`."""
        self._endpoint = endpoint
        self._access = access
        self._id = uuid.uuid4().hex[:16]
        self._number = 0
        self._socket: socket.socket | None = None

    def open(self) -> None:
        """Connect."""
        try:
            self._socket = socket.create_connection(self._endpoint, self._access.timeout_s)
        except OSError as error:
            raise UnavailableError("no-connection", str(error)) from error

    def close(self) -> None:
        """Disconnect."""
        if self._socket is not None:
            with suppress(OSError):  # The other side may have gone first.
                self._socket.shutdown(socket.SHUT_RDWR)
            self._socket.close()

    def get(self, key: str) -> Any:
        """Return the value, or None."""
        return self._ask({"Steps": [{"F": "get", "Key": key}]}, self._access.left_s())[0]

    def put(self, key: str, value: Any) -> None:
        """Set the value."""
        self._write({"F": "put", "Key": key, "Value": value})

    def cas(self, key: str, expect: Any, value: Any) -> None:
        """Set the value if it is `expect`."""
        self._write({"F": "cas", "Key": key, "Expect": expect, "Value": value})

    def append(self, key: str, value: Any) -> None:
        """Append to the list."""
        self._write({"F": "append", "Key": key, "Value": value})

    def add(self, key: str, delta: int) -> Any:
        """Add to the number, and return the sum."""
        return self._write({"F": "add", "Key": key, "Value": delta})[0]

    def txn(self, ops: Sequence[Sequence[Any]]) -> list[list[Any]]:
        """Do all operations, and return them with the values that were read."""
        results = self._write(*({"F": _STEPS[f], "Key": k, "Value": v} for f, k, v in ops))
        return [[f, k, r if f == "r" else v] for (f, k, v), r in zip(ops, results, strict=True)]

    def _write(self, *steps: dict[str, Any]) -> Any:
        if not self._access.has_session:
            return self._ask({"Steps": steps}, self._access.left_s())
        self._number += 1
        request = {"Client": self._id, "Number": self._number, "Steps": steps}
        with suppress(IndefiniteError):
            return self._ask(request, min(_RESEND_AFTER_S, self._access.left_s()))
        while self._access.left_s() > _RESEND_AFTER_S:
            self.close()
            try:
                self.open()
                return self._ask(request, _RESEND_AFTER_S)
            except (UnavailableError, IndefiniteError):
                time.sleep(_RECONNECT_AFTER_S)
        raise IndefiniteError("no-reply")

    def _ask(self, request: dict[str, Any], timeout_s: float) -> Any:
        assert self._socket is not None, "open() comes first"
        try:
            self._socket.settimeout(timeout_s)
            self._socket.sendall(json.dumps(request).encode() + b"\n")
            with self._socket.makefile("rb") as lines:
                reply = json.loads(lines.readline())
        except (OSError, ValueError) as error:
            raise IndefiniteError("no-reply", str(error)) from error
        match reply.get("Error"):
            case None:
                return reply.get("Results", [])
            case "mismatch" | "not-found" as code:
                raise DefiniteError(code)
            case "not-primary" | "view-change" as code:
                raise UnavailableError(code)
            case code:
                raise IndefiniteError(code)


def _built() -> Path:
    """Return the program, which is built once for each state of its sources."""
    sources = b"".join(path.read_bytes() for path in sorted(_FOLDER.glob("*.go")))
    cache = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "labrys", "yardstick")
    program = cache / f"{_PROGRAM}-{hashlib.sha256(sources).hexdigest()[:16]}"
    if program.exists():
        return program
    go = shutil.which("go") or conda("go-nocgo", "or put Go 1.21 or later on PATH") / "bin/go"
    cache.mkdir(parents=True, exist_ok=True)
    with TemporaryDirectory(dir=cache) as work:
        made = Path(work, _PROGRAM)
        build = subprocess.run(
            [go, "build", "-trimpath", "-buildvcs=false", "-ldflags=-s -w", "-o", made],
            cwd=_FOLDER,
            env={**os.environ, "CGO_ENABLED": "0", "GOTOOLCHAIN": "local"},
            capture_output=True,
            text=True,
            check=False,
        )
        if build.returncode != 0:
            raise MachineError(f"{go} cannot build {_FOLDER}: {build.stderr.strip()}")
        made.rename(program)
    return program
