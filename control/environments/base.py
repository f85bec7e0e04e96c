"""The interface of environments: machines for the nodes, and what labrys can do with them.

Every environment offers the same few operations, so the database, the nemesis and the log
collection are written once: run a shell script on a node, upload files and fetch them. A node is a
machine that stays up; faults kill the processes on it.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from contextvars import ContextVar
from functools import partial
from pathlib import Path
from typing import Protocol, TypeVar, runtime_checkable

import msgspec

from labrys.control.environments.scripts import Ended
from labrys.control.errors import ClusterError

T = TypeVar("T")


class Output(msgspec.Struct, frozen=True):
    """The result of a script: exit code and decoded output."""

    code: int
    out: str
    err: str


class Environment(Protocol):
    """The nodes, and the operations on them."""

    @property
    def name(self) -> str:
        """The name: docker, netns, ..."""

    @property
    def nodes(self) -> tuple[str, ...]:
        """The node names, n1, n2, ..."""

    def require(self, needs: frozenset[str]) -> None:
        """Prepare the nodes for more than usual; call it before `provision`.

        `fuse`: nodes can mount their own file system by /dev/fuse. `ptrace`: root can look into the
        processes of other users.
        """

    def provision(self) -> None:
        """Create the nodes. On return each can run scripts and reach the others."""

    def address(self, node: str) -> str:
        """Return the IP address at which peers and clients reach `node`.

        Raises UnavailableError for a dead node of an environment that is `Readdressing`.
        """

    def home(self, node: str) -> str:
        """Return the directory on `node` for code, data and pid files; `provision` creates it."""

    def log_dir(self, node: str) -> str:
        """Return the directory on `node` for logs; `provision` creates it, `collect_logs` fetches
        it."""

    def python(self, node: str) -> str:
        """Return the Python interpreter on `node` that has the node's dependencies."""

    def run(self, node: str, script: str, *, timeout_s: float = 10.0) -> Output:
        """Run `script` with /bin/sh as root on `node` and return its result.

        The caller decides what the exit code means. Raises ClusterError when the script could not
        be run at all or did not end within `timeout_s`.
        """

    def upload(self, node: str, files: Mapping[str, bytes]) -> None:
        """Upload files to `node`, by path below `home(node)`."""

    def collect_logs(self, node: str, into: Path) -> None:
        """Copy the files of `log_dir(node)` into the local folder `into`; no files are no error."""

    def destroy(self) -> None:
        """Remove everything that `provision` created. Idempotent; safe after a failed
        `provision`."""


@runtime_checkable
class Freezable(Protocol):
    """An environment that can freeze whole nodes.

    Running a script on a frozen node raises ClusterError at once.
    """

    def freeze(self, node: str) -> int:
        """Freeze all processes of `node`, after the scripts that run there have ended.

        Returns the number of processes.
        """

    def thaw(self, node: str) -> bool:
        """Thaw the processes that `freeze` stopped; return whether the node was frozen."""


@runtime_checkable
class CpuLimited(Protocol):
    """An environment that can limit the CPU of whole nodes."""

    def limit_cpu(self, node: str, share: float | None) -> int:
        """Limit `node` to this share of one core; None: no limit.

        Returns how often it was throttled so far, since its start.
        """


@runtime_checkable
class MemoryLimited(Protocol):
    """An environment that can limit the memory of whole nodes."""

    def limit_memory(self, node: str, room_bytes: int | None) -> int:
        """Limit `node` to this much more memory than it uses now; None: no limit.

        Returns how many of its processes the kernel has killed for lack of memory, since its start.
        """


@runtime_checkable
class Readdressing(Protocol):
    """An environment in which a node has an address in each of its networks, none while it is
    dead, and perhaps others later."""

    def rule_addresses(self, node: str) -> Mapping[str, str]:
        """Return by network what stands for `node` in iptables rules. Nobody may connect to it."""


def rule_addresses(env: Environment) -> dict[str, str]:
    """Return all addresses for rules and filters, each with its node, dead or alive."""
    if isinstance(env, Readdressing):
        return {each: node for node in env.nodes for each in env.rule_addresses(node).values()}
    return {env.address(node): node for node in env.nodes}


def check(node: str, what: str, output: Output) -> str:
    """Return the output of a script, or raise ClusterError if it failed."""
    if output.code != 0:
        said = (output.err.strip() or output.out.strip() or "no output")[-2000:]
        raise ClusterError(f"{node}: {what} failed (exit {output.code}): {said}")
    return output.out


def output(node: str, script: str, timeout_s: float, ended: Ended) -> Output:
    """Return the result of a script; raise ClusterError if it ran into its time limit."""
    if ended.code is None:
        said = (ended.err.strip() or ended.out.strip())[-500:]
        raise ClusterError(
            f"{node}: a script did not end within {timeout_s:g} s: {script.strip()[:200]!r}"
            + (f"; its output: {said!r}" if said else "")
        )
    return Output(ended.code, ended.out, ended.err)


def on_nodes(nodes: Iterable[str], action: Callable[[str], T]) -> dict[str, T]:
    """Run `action` on all nodes in parallel and return the results by node.

    Every node is tried. If some fail, the first failure is raised with the others attached as
    notes. All actions have finished when this function returns or raises, even after an interrupt,
    so later clean-up cannot miss anything that they create.
    """
    results: dict[str, T] = {}
    failures: dict[str, BaseException] = {}

    def attempt(node: str) -> None:
        try:
            results[node] = action(node)
        except BaseException as error:
            failures[node] = error

    names = tuple(nodes)
    if names:
        side_by_side.get()([partial(attempt, node) for node in names])
    errors = [(node, failures[node]) for node in names if node in failures]
    if errors:
        first = errors[0][1]
        for node, error in errors[1:]:
            first.add_note(f"also on {node}: {error}")
        raise first
    return {node: results[node] for node in names}


def by_threads(pieces: Sequence[Callable[[], None]]) -> None:
    """Run all pieces in parallel and wait for their end; they must not raise."""
    with ThreadPoolExecutor(max_workers=len(pieces)) as pool:
        futures = [pool.submit(piece) for piece in pieces]
        try:
            wait(futures)
        finally:
            # Leaving the pool is not enough: it joins the threads, and in Python 3.11 an
            # interrupted join regards its thread as ended from then on.
            wait(futures)


side_by_side: ContextVar[Callable[[Sequence[Callable[[], None]]], None]] = ContextVar(
    "side_by_side", default=by_threads
)
"""How to do several things at once: with threads, except in the simulation."""
