"""raftkv, the Raft key-value store of labrys.

Each run uploads the node package, so a changed line of code is under test in the next run, without
a new image.
"""

import shlex
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, Final

import msgspec
import requests

from labrys import node as node_package
from labrys.checkers.checker import Checker
from labrys.checkers.logs.checker import LogPatterns
from labrys.checkers.run.agreement import Agreement
from labrys.checkers.run.raft_log import RaftLog
from labrys.checkers.status import LEADER
from labrys.control.base.choices import check_choice
from labrys.control.environments.base import Environment, check, on_nodes
from labrys.control.errors import ClusterError, UsageError
from labrys.control.systems import raft_status
from labrys.control.systems.aim import Aim
from labrys.control.systems.base import DataFiles
from labrys.control.systems.builtin.raftkv_aims import AIMS
from labrys.control.systems.builtin.raftkv_swarm import LIMITS, SYSTEM_OPTIONS
from labrys.control.systems.process_system import Access, Option, ProcessSystem
from labrys.node import limits
from labrys.node.bugs import BUGS
from labrys.node.probes import Probe
from labrys.node.raft.messages import Entry, decode_message
from labrys.workloads.network.http_store import KvClient
from labrys.workloads.network.session_client import SessionClient
from labrys.workloads.store import OPERATIONS

PEER_PORT: Final = 7000
HTTP_PORT: Final = 8000
_OPTIONS: Final = (
    "election-timeout-ms", "heartbeat-ms", "request-timeout-ms", "snapshot-entries", "snapshot-mib",
    "append-entries", "inflight-appends", "chunk-kib", "segment-kib",
    *(limit.name for limit in limits.flags()),
)  # fmt: skip
_LEAST: Final = {limit.name: limit.least for limit in limits.flags()}
_OF_RAFT: Final = ("role", "term", "commit", "applied", "state_hash")
_CHANGE_ATTEMPT_S: Final = 1.0
_STATUS_TIMEOUT_S: Final = 0.5
_POLL_S: Final = 0.05
HEALTH_KEY: Final = "labrys-health"
"""The key that health checks write; no workload uses it."""


class RaftKv(ProcessSystem):
    """A cluster of `labrys-node` processes, one on each node of the environment."""

    offers = OPERATIONS | {"attempt", "lease", "stale", "session"}
    _snapshot_logs = (" event=snapshot ",)
    port = HTTP_PORT
    needs_odd = True
    process_name = "labrys-node"

    def __init__(
        self,
        env: Environment,
        *,
        seed: int,
        bug: str | None = None,
        options: Mapping[str, Any] | None = None,
    ) -> None:
        """`options` are those that `parse_options` accepts."""
        super().__init__(env, seed=seed, bug=bug, options=options)
        self._flags = [word for name, n in self.options.items() for word in (f"--{name}", str(n))]
        self._voters_min = len(env.nodes)
        """The smallest number of voters so far, counting the membership changes from here."""
        self._emptied: set[str] = set()
        """Nodes whose data was removed from here during this run."""

    @classmethod
    def bugs(cls) -> Mapping[str, str]:
        """Return the deliberate bugs of this system, by name, with descriptions."""
        return {name: bug.description for name, bug in BUGS.items()}

    @classmethod
    def describe_message(cls, data: bytes) -> str | None:
        """Name a message between nodes, with the fields that do not have their defaults."""
        try:
            message = decode_message(data)
        except msgspec.DecodeError:
            return None  # it is of a client
        fields = ((f, getattr(message, f.name)) for f in msgspec.structs.fields(message))
        words = (f"{f.name}={_short(value)}" for f, value in fields if value not in (f.default, ()))
        return " ".join([type(message).__name__, *words])

    @classmethod
    def probes(cls) -> Sequence[str]:
        return tuple(probe.label for probe in Probe)

    @classmethod
    def aims(cls) -> Mapping[str, Aim]:
        return AIMS

    @classmethod
    def swarm_options(cls, *, with_limits: bool) -> Mapping[str, tuple[Option, ...]]:
        return {**SYSTEM_OPTIONS, **LIMITS} if with_limits else SYSTEM_OPTIONS

    @classmethod
    def option_names(cls) -> Sequence[str]:
        """The options of this system."""
        return _OPTIONS

    @classmethod
    def parse_options(cls, options: Mapping[str, Any]) -> dict[str, Option]:
        """Return the given flags of `labrys-node`; raises UsageError for an invalid one."""
        for name, value in options.items():
            check_choice("system option", name, _OPTIONS, where="--system-option")
            least = _LEAST.get(name, 1)
            if isinstance(value, bool) or not isinstance(value, int) or value < least:
                raise UsageError(
                    f"--system-option {name}: must be a whole number above {least - 1}, not "
                    f"{value!r}"
                )
        return dict(options)

    @classmethod
    def checkers(cls) -> tuple[Checker, ...]:
        """Return checkers for the status and the logs of the nodes, which must not contradict
        Raft."""
        return (Agreement(), RaftLog(), LogPatterns(must_survive_bad_disks=True))

    def install(self, node: str) -> None:
        """Upload the node's code."""
        self.upload(node, _package_files())

    def data_dir(self, node: str) -> str:
        """Return the directory of the node's log and snapshots."""
        return f"{self.home(node)}/data"

    def command(self, node: str) -> list[str]:
        """Return the command that starts the uploaded code."""
        python = ["env", f"PYTHONPATH={self.home(node)}", self.python(node)]
        return [*python, "-m", "labrys.node.cli", *self.node_flags(node)]

    def client(self, node: str, access: Access, **how: Any) -> KvClient:
        """Return a connection to the node's HTTP API; `how` as in `connect`.

        One with a session repeats at the next nodes what this one did not answer.
        """
        if access.has_session:
            place = self.env.nodes.index(node)
            others = (*self.env.nodes[place + 1 :], *self.env.nodes[:place])
            how["others"] = self._of_reachable(self.url, others)
        return self.connect(self.url(node), access, **how)

    def connect(self, url: str, access: Access, **how: Any) -> KvClient:
        """Return a connection to the API at `url`; `how` has further arguments of `KvClient`."""
        kind = SessionClient if access.has_session else KvClient
        return kind(url, timeout_s=access.timeout_s, consistency=access.consistency, **how)

    def node_flags(self, node: str) -> list[str]:
        """Return the command line of the node."""
        env = self.env
        peers = ",".join(f"{n}={env.address(n)}:{PEER_PORT}" for n in env.nodes)
        return [
            *("--id", node, "--peers", peers),
            *("--listen", f"{env.address(node)}:{PEER_PORT}"),
            *("--http", f"{env.address(node)}:{HTTP_PORT}"),
            *("--data", self.data_dir(node), "--seed", str(self.seed)),
            *(("--bug", self.bug) if self.bug else ()),
            *(("--existing",) if node in self._emptied else ()),
            *self._flags,
        ]

    def start_all(self) -> None:
        """Start every node of a new cluster."""
        self._emptied.clear()
        super().start_all()

    def status(self, node: str) -> dict[str, Any] | None:
        """Return the status of the node, or None when it does not answer in time."""
        try:
            with self.session() as session:
                answer = session.get(f"{self.url(node)}/v1/status", timeout=_STATUS_TIMEOUT_S)
                found = answer.json()
        except (requests.RequestException, ValueError):
            return None
        return found if answer.ok and isinstance(found, dict) else None

    def statuses(self) -> dict[str, dict[str, Any] | None]:
        """Return the status of every node, asked in parallel."""
        return on_nodes(self.env.nodes, self.status)

    def end_states(
        self, timeout_s: float, *, give_up: Callable[[], bool]
    ) -> dict[str, dict[str, Any] | None]:
        """Return the status of every node when all have applied the same index, or at the time
        limit."""
        return self.settled(self.statuses, timeout_s, give_up)

    def poll_raft_status(self, node: str) -> dict[str, Any] | None:
        """Return the part of the node's status that every Raft store can have."""
        if not (status := self.status(node)):
            return None
        members = {name: name in status["voters"] for name in status["members"]}
        return {name: status[name] for name in _OF_RAFT} | {"members": members}

    leaders = raft_status.leaders

    def transfer_leadership(self, target: str, timeout_s: float) -> None:
        """Transfer the leadership to `target`, and wait until it is leader.

        Raises ClusterError after `timeout_s`.
        """
        deadline = self.monotonic_s() + timeout_s
        said = "there is no leader"
        while True:
            leaders = self.leaders()
            if leaders[:1] == (target,):
                return
            if leaders:
                said = self._ask(leaders[0], "leader", {"transfer": target})
            if self.monotonic_s() >= deadline:
                raise ClusterError(f"{target} did not become leader: {said}")
            self.sleep(_POLL_S)

    def members(self) -> tuple[str, ...] | None:
        """Return the voters according to the newest leader; None without a leader."""
        return _voting(self._leading())

    def change_members(
        self, timeout_s: float, *, add: Sequence[str] = (), remove: Sequence[str] = ()
    ) -> tuple[str, ...]:
        """Add or remove members, and return the voters after that.

        Raises ClusterError when it is not done within `timeout_s`.
        """
        deadline = self.monotonic_s() + timeout_s
        said = "there is no leader"
        while True:
            leading = self._leading()
            now, planned = _voting(leading), _planned(leading)
            if now is not None and all(
                {*add} <= {*voters} and not {*remove} & {*voters} for voters in (now, planned)
            ):
                self._voters_min = len(now)
                return now
            if self.monotonic_s() >= deadline:
                # The change may still happen later.
                self._voters_min = min(self._voters_min, len(now or ()) or self._voters_min)
                self._voters_min = max(1, self._voters_min - len(remove))
                raise ClusterError(f"the members are {now}: {said}")
            for leader in leading[:1]:
                said = self._ask_for_change(leader["id"], add, remove)
            self.sleep(_POLL_S)

    def _leading(self) -> list[dict[str, Any]]:
        """Return the statuses of the leaders, the one of the highest term first."""
        answers = (its | {"id": node} for node, its in self.statuses().items() if its)
        claims = [status for status in answers if status["role"] == LEADER]
        return sorted(claims, key=lambda status: -status["term"])

    def _ask_for_change(self, leader: str, add: Sequence[str], remove: Sequence[str]) -> str:
        places = {node: f"{self.env.address(node)}:{PEER_PORT}" for node in add}
        return self._ask(leader, "members", {"add": places, "remove": list(remove)})

    def _ask(self, node: str, what: str, body: Mapping[str, Any]) -> str:
        """Post an administrative request and return the answer as text."""
        try:
            with self.session() as session:
                answer = session.post(
                    f"{self.url(node)}/v1/{what}", json=body, timeout=_CHANGE_ATTEMPT_S
                )
        except requests.RequestException as error:
            return f"{node}: {type(error).__name__}"
        return f"{node}: HTTP {answer.status_code} {answer.text[:200]}"

    def data_files(self, node: str) -> Mapping[str, DataFiles]:
        """Return the data files of the node, by kind. Term and vote are in the log."""
        data = self.data_dir(node)
        return {
            "log": DataFiles((f"{data}/log-*",), end_is_checked=False),
            "snapshot": DataFiles((f"{data}/snapshots/snapshot-*",), end_is_checked=True),
            "meta": DataFiles((f"{data}/newest",), end_is_checked=True),
        }

    def lose_data(self, node: str) -> int:
        """Remove all data of a dead process, and return how many bytes that was.

        A member that lost its data recovers what it may have acknowledged
        (`labrys.node.raft.recovery`). From now on nodes start with the information that the cluster
        exists: of five nodes only two may be members, and the others, which were emptied when they
        were removed, would be enough to bootstrap a new one.
        """
        self._emptied.add(node)
        return self._empty(node)

    def _empty(self, node: str) -> int:
        data = shlex.quote(self.data_dir(node))
        # The directory itself may be a mount, and without a flush removed files may come back after
        # a power failure.
        script = f"""\
if [ ! -d {data} ]; then echo 0; exit 0; fi
find {data} -type f -exec cat {{}} + | wc -c
find {data} -mindepth 1 -maxdepth 1 -exec rm -rf {{}} + && sync {data}
"""
        return int(check(node, "removing its data", self.env.run(node, script)))

    def make_newcomer(self, node: str) -> None:
        """Delete all data of a dead process that is not a member.

        It still starts with its old `--peers`. A node that missed several membership changes may
        still rely on this name, and `--join` would let it vote and acknowledge at once.
        """
        self.lose_data(node)

    def knows_removal(self, node: str, removed: Sequence[str]) -> bool:
        """Return whether the node will never rely on a vote of `removed` nodes while they are out.

        That is so if it has the removal on disk, or is not a voter itself and so cannot become
        leader.
        """
        status = self.status(node)
        if status is None or status["is_changing"] or status["is_observer"]:
            return False
        voters = status["voters"]
        return node not in voters or not {*removed} & {*voters}

    def is_whole(self, node: str) -> bool | None:
        """Return whether the node has all data that it ever acknowledged; None: no answer."""
        status = self.status(node)
        return None if status is None else not status["is_observer"]

    def tolerated_losses(self) -> int:
        """Return how many nodes may lose their data at once.

        That is a minority of the smallest possible set of voters. A node that answers may be behind
        and report earlier members, so requested changes count as well.
        """
        statuses = [
            status
            for status in self.statuses().values()
            if status is not None and status["voters"] and not status["is_observer"]
        ]
        if not statuses:
            return 0
        fewest = min(
            self._voters_min,
            *(len(status["voters"]) for status in statuses),
            *(len(status["target"]) for status in statuses if status.get("target")),
        )
        return (fewest - 1) // 2

    def health(self, node: str) -> str | None:
        """Write through `node`; return None if that worked, otherwise the error."""
        try:
            with self.session() as session:
                url = f"{self.url(node)}/v1/kv/{HEALTH_KEY}"
                answer = session.put(url, json={"value": node}, timeout=1.0)
        except requests.RequestException as error:
            return f"no write: {type(error).__name__}"
        return None if answer.ok else f"no write: HTTP {answer.status_code} {answer.text[:200]}"


def _voting(leading: Sequence[Mapping[str, Any]]) -> tuple[str, ...] | None:
    """Return the voters according to the newest leader, if no membership change is in progress."""
    return next((tuple(status["voters"]) for status in leading if not status["is_changing"]), None)


def _planned(leading: Sequence[Mapping[str, Any]]) -> tuple[str, ...]:
    """Return the voters that the newest leader leads to, if a change waits for new members.

    Later leaders go on with that change. An older release does not say.
    """
    return tuple(leading[0].get("target") or leading[0]["voters"]) if leading else ()


def _package_files() -> dict[str, bytes]:
    """Return the source files of the node package, by path below a node's home."""
    files: dict[str, bytes] = {}
    for folder in node_package.__path__:
        files |= {
            f"labrys/node/{path.relative_to(folder)}": path.read_bytes()
            for path in sorted(Path(folder).rglob("*.py"))
        }
    return files


def _short(value: Any) -> str:
    """Return a field of a message in words; an entry as TERM:COMMAND."""
    if isinstance(value, tuple):
        return f"[{', '.join(map(_short, value))}]"
    if isinstance(value, Entry):
        return f"{value.term}:{_short(value.command) or 'no-op'}"
    if isinstance(value, bytes):
        text = value.decode(errors="replace").strip()
        return text if text.isprintable() else f"({len(value)} bytes)"
    return str(value)
