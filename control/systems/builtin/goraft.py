"""Any program with the command line and the two URLs of goraft's kvapi.

    PROGRAM --node INDEX --http :PORT --cluster "1,HOST:PORT;2,HOST:PORT;..."
    GET /set?key=K&value=V
    GET /get?key=K[&relaxed=true]

goraft (github.com/eatonphil/goraft) is a small Raft for learning, and other programs copied its
interface. Values are written as JSON, so that reads return the same type.
"""

import json
import os
import shutil
import sys
import time
from collections.abc import Mapping
from http import HTTPStatus
from pathlib import Path
from typing import Any, ClassVar, Final
from urllib.parse import urlencode

import requests

from labrys.control.environments.base import on_nodes
from labrys.control.errors import MachineError, UsageError
from labrys.control.systems.process_system import Access, Option, ProcessSystem
from labrys.workloads.client import DefiniteError, IndefiniteError, UnavailableError
from labrys.workloads.network.http_answer import Answer
from labrys.workloads.network.http_connection import HttpLink
from labrys.workloads.store import Consistency

PEER_PORT: Final = 3030
_PROGRAM: Final = "goraft"
HEALTH_KEY: Final = "labrys-health"
"""The key that health checks write; no workload uses it."""
_EITHER: Final = f"http-{HTTPStatus.INTERNAL_SERVER_ERROR}"
"""The status of a read that found nothing, or reached a node that is not the leader."""
_HEALTH_TIMEOUT_S: Final = 1.0
_CONNECT_TIMEOUT_S: Final = 1.0
_LEADS_AT_LEAST_S: Final = 0.1
"""A node cannot lose the leadership and regain it within this time: elections take longer."""


class Goraft(ProcessSystem):
    """A program with goraft's flags and URLs, running once on each node."""

    offers = frozenset({"get", "put", "stale"})
    port = 2020
    option_defaults: ClassVar = {"binary": None, "relaxed": False}
    """`binary`: path of the program on this machine. `relaxed`: whether reads use
    `relaxed=true`."""
    needs_odd = True
    followers_refuse = True

    @classmethod
    def parse_options(cls, options: Mapping[str, Any]) -> dict[str, Option]:
        """Return all options, with the absolute path of the program. Raises UsageError without one.

        The program must exist only for a run: a stored run can be checked without it.
        """
        parsed = super().parse_options(options)
        if not parsed["binary"]:
            raise UsageError(
                "--system goraft: needs the path of the goraft program; add --system-option "
                "binary=PATH"
            )
        return {**parsed, "binary": _whole(str(parsed["binary"]))}

    def install(self, node: str) -> None:
        """Upload the program. Raises MachineError if it does not exist or is not executable."""
        path = Path(str(self.options["binary"]))
        if not path.is_file():
            raise MachineError(f"--system-option binary={path}: no such file")
        if not os.access(path, os.X_OK):
            raise MachineError(f"--system-option binary={path}: not executable; run chmod +x on it")
        self.upload(node, {_PROGRAM: path.read_bytes()})
        self.run(node, f"cd {self.home(node)} && chmod +x {_PROGRAM} && mkdir -p data")

    def data_dir(self, node: str) -> str:
        """Return the directory where it is started, and keeps its files."""
        return f"{self.home(node)}/data"

    def command(self, node: str) -> list[str]:
        """Return the command that starts it, in its data directory."""
        places = ";".join(
            f"{number},{self.address(name)}:{PEER_PORT}"
            for number, name in enumerate(self.nodes, start=1)
        )
        return [
            *("sh", "-c", 'cd "$0" && exec "$@"', self.data_dir(node)),
            *(f"{self.home(node)}/{_PROGRAM}", "--node", str(self.nodes.index(node))),
            *("--http", f":{self.port}", "--cluster", places),
        ]

    def client(self, node: str, access: Access) -> "GoraftClient":
        """Return a connection over HTTP."""
        is_relaxed = bool(self.options["relaxed"]) or access.consistency is Consistency.STALE
        return GoraftClient(self.url(node), access.timeout_s, is_relaxed=is_relaxed)

    def health(self, node: str) -> str | None:
        """Return None if the node answers, and some node takes a write.

        Followers may refuse writes, as goraft's do.
        """
        try:
            answer = self._write(node)
        except requests.RequestException as error:
            return f"no answer: {type(error).__name__}"
        others = [name for name in self.nodes if name != node]
        if answer.ok or any(on_nodes(others, self._takes_write).values()):
            return None
        return f"no node accepts a write: HTTP {answer.status_code} {answer.text[:200].strip()}"

    def _takes_write(self, node: str) -> bool:
        try:
            return self._write(node).ok
        except requests.RequestException:
            return False

    def _write(self, node: str) -> requests.Response:
        query = urlencode({"key": HEALTH_KEY, "value": json.dumps(node)})
        with self.session() as session:
            return session.get(f"{self.url(node)}/set?{query}", timeout=_HEALTH_TIMEOUT_S)


class GoraftClient:
    """`KeyValue` over `/set` and `/get`, with the few operations that these allow.

    A follower of goraft refuses writes with 400; they had no effect. After any other answer but 200
    the outcome of a write is unknown, unless the answer itself is marked as definite, as by
    `labrys-node`.

    Reads get 500 if there is no such key, and also if another node is leader. A node that accepts
    writes is leader, so a read with 500 between two successful writes found no value.
    """

    def __init__(self, url: str, timeout_s: float, *, is_relaxed: bool) -> None:
        """Talk to the node at `url`; relaxed reads return its own state, which may be old."""
        self._link = HttpLink(url, _CONNECT_TIMEOUT_S)
        self._timeout_s = timeout_s
        self._relaxed = {"relaxed": "true"} if is_relaxed else {}

    def open(self) -> None:
        """Do nothing: the first request opens the connection."""

    def close(self) -> None:
        """Close the connection."""
        self._link.close()

    def get(self, key: str) -> Any:
        """Return the value; None if the node says that there is none."""
        query = {"key": key, **self._relaxed}
        try:
            text = self._ask("get", query)
        except DefiniteError as error:
            if error.code == "not-found":
                return None
            raise
        except IndefiniteError as error:
            if error.code != _EITHER or not (self._relaxed or self._leads_while_missing(query)):
                raise
            return None
        try:
            return json.loads(text)
        except ValueError as error:
            raise IndefiniteError("bad-answer", f"the value is {text[:200]!r}") from error

    def put(self, key: str, value: Any) -> None:
        """Set the value."""
        self._ask("set", {"key": key, "value": json.dumps(value)})

    def _leads_while_missing(self, query: Mapping[str, str]) -> bool:
        """Whether the key is still missing while the node is leader. Raises any other error."""
        began = time.monotonic()
        self.put(HEALTH_KEY, None)
        try:
            self._ask("get", query)
        except IndefiniteError as error:
            if error.code != _EITHER:
                raise
            self.put(HEALTH_KEY, None)
            return time.monotonic() - began < _LEADS_AT_LEAST_S
        return False

    def _ask(self, what: str, query: Mapping[str, str]) -> str:
        answer = self._link.request("GET", f"/{what}?{urlencode(query)}", self._timeout_s)
        text = answer.content.decode(errors="replace")
        if answer.status == HTTPStatus.OK:
            return text
        code, is_definite = _refusal(answer)
        if code == "not-found":
            raise DefiniteError(code)
        if is_definite:
            raise UnavailableError(code, text[:200].strip())
        raise IndefiniteError(code, text[:200].strip())


def _whole(binary: str) -> str:
    """Return the path of a program; a plain name is looked up on PATH."""
    beside_us = Path(sys.executable).parent
    found = shutil.which(binary, path=f"{os.environ.get('PATH', os.defpath)}:{beside_us}")
    if "/" not in binary and found is not None:
        return found
    return str(Path(binary).expanduser().absolute())


def _refusal(answer: Answer) -> tuple[str, bool]:
    """Return the code of a refusal, and whether it certainly had no effect."""
    try:
        said = json.loads(answer.content)
    except ValueError:
        said = None
    if isinstance(said, dict) and isinstance(said.get("definite"), bool):
        return str(said.get("error", "refused")), bool(said["definite"])
    return f"http-{answer.status}", answer.status == HTTPStatus.BAD_REQUEST
