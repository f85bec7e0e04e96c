"""The lock workload: a set that only the holder of a lock may change, with or without fencing.

The lock is a number that never decreases: even while it is free, odd while a client holds it. So
its value when it is taken is a fencing token. A client that finds the same holder several times in
a row regards it as dead, and takes the lock from it, like an expired lease. But the holder may only
be slow: its write can arrive when another client has the lock.

With fencing that does no harm. The token is stored beside the elements, and a write succeeds only
if no other client has written since its holder read them. Without fencing it is a plain write,
which relies on the lock alone, and elements that other clients added are lost (Kleppmann, How to do
distributed locking, 2016).
"""

from typing import Any, Final

from labrys.checkers.op import Op
from labrys.workloads.builtin.set import DistinctOps
from labrys.workloads.client import DefiniteError, IndefiniteError
from labrys.workloads.generator import Source
from labrys.workloads.keyed_workload import KeyedOptions, final_reads, keyed_ops, validate
from labrys.workloads.store import KeyValue, KeyValueClient
from labrys.workloads.workload import Workload

READ_SHARE: Final = 0.15
PATIENCE: Final = 5
"""How often in a row a client finds the same holder before it takes the lock from it."""

WORK: Final = 3
"""How many reads a holder does between reading the set and writing it, which take time."""


class LockOptions(KeyedOptions, frozen=True, forbid_unknown_fields=True):
    """Options of the lock workload."""

    fencing: bool = True
    """Whether writes carry the token. Without it elements are lost sooner or later."""


class LockClient(KeyValueClient):
    """Adds to a set under a lock; both are values in the store."""

    def __init__(self, kv: KeyValue, *, fencing: bool = True) -> None:
        """Hold locks as one client, with the connection `kv`."""
        super().__init__(kv)
        self._fencing = fencing
        self._found: tuple[str, int] | None = None
        """The last lock that was found held, and the token of its holder."""
        self._times = 0
        """How often in a row."""
        self._unanswered: IndefiniteError | None = None
        """The error of a release, whose response may still arrive on this connection."""

    def perform(self, op: Op) -> Any:
        """Add an element under the lock, or read all elements without it.

        Raises DefiniteError `held` if another client holds the lock, `fenced` if another client has
        written meanwhile.
        """
        if (error := self._unanswered) is not None:
            # This makes the worker open a new connection.
            self._unanswered = None
            raise DefiniteError(error.code, f"during the last release: {error.message}") from error
        name = op.key if op.key is not None else "set"
        match op.f:
            case "read":
                return _elements(self.kv.get(_contents(name)))
            case "add":
                self._add(name, op.value)
                return op.value
            case f:
                raise ValueError(f"lock: unknown operation {f!r}")

    def _add(self, name: str, element: Any) -> None:
        try:
            token = self._acquire(name)
            held = self._or_zero(_contents(name))
            elements = [*_elements(held), element]
            for _ in range(WORK):
                self.kv.get(_contents(name))
        except IndefiniteError as error:
            # The lock may be held now, but nothing was added.
            raise DefiniteError(error.code, f"before the write: {error.message}") from error
        # After any other error the lock is not released: the write may still be on its way.
        if self._fencing:
            self._write_fenced(name, held, [token, elements])
        else:
            self.kv.put(_contents(name), [token, elements])
        self._release(name, token)

    def _acquire(self, name: str) -> int:
        """Return the token."""
        stands = self._or_zero(name)
        if type(stands) is not int:
            raise IndefiniteError("bad-answer", f"the lock is {stands!r:.200}")
        token = stands + 1
        if token % 2 == 0:
            self._times = self._times + 1 if self._found == (name, stands) else 1
            self._found = (name, stands)
            if self._times < PATIENCE:
                raise DefiniteError("held", f"by the holder of token {stands}")
            token = stands + 2
        self.kv.cas(name, stands, token)
        return token

    def _write_fenced(self, name: str, held: Any, new: list[Any]) -> None:
        last = held[0] if isinstance(held, list) else 0
        if last >= new[0]:
            raise DefiniteError("fenced", f"token {last} has written, this client has {new[0]}")
        try:
            self.kv.cas(_contents(name), held, new)
        except DefiniteError as error:
            if error.code == "mismatch":
                self._release(name, new[0])
                raise DefiniteError("fenced", f"another client wrote after token {last}") from error
            raise

    def _release(self, name: str, token: int) -> None:
        try:
            self.kv.cas(name, token, token + 1)
        except DefiniteError:
            return  # another client took the lock, or will: the write itself succeeded
        except IndefiniteError as error:
            self._unanswered = error

    def _or_zero(self, key: str) -> Any:
        """Return the value of a key; creates it as 0 if it does not exist."""
        value = self.kv.get(key)
        return self.kv.add(key, 0) if value is None else value


def _contents(name: str) -> str:
    return f"{name}.contents"


def _elements(held: Any) -> Any:
    """Return the elements in [token, elements]; the checker reports any other value."""
    if held is None or held == 0:
        return []
    return held[1] if isinstance(held, list) and len(held) == 2 else held


def _client(options: LockOptions, kv: KeyValue) -> LockClient:
    return LockClient(kv, fencing=options.fencing)


def main_ops(options: LockOptions, concurrency: int) -> Source:
    """Return the ops of the main phase."""
    return keyed_ops(options, concurrency, lambda key: DistinctOps("add", READ_SHARE))


LOCK = Workload(
    name="lock",
    description=(
        "elements are added to a set under a lock with a fencing token; no element may be lost, "
        "even if a client loses the lock"
    ),
    model="set-full",
    reads=frozenset({"read"}),
    writes=frozenset({"add"}),
    options=LockOptions,
    validate=validate,
    generator=main_ops,
    final_generator=final_reads,
    client=LockClient,
    client_by_options=_client,
    needs=frozenset({"get", "put", "cas", "add"}),
    level=lambda options: "linearizable",
)
