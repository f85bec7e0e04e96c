"""Updates of stores that compare revisions: read, compute, and write unless somebody was faster."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final, NamedTuple

from labrys.workloads.client import DefiniteError

_ATTEMPTS: Final = 20
"""How often an update is tried when other clients change the same keys."""


class Found(NamedTuple):
    """What was read under a key."""

    value: Any
    """None: there is no such key."""
    revision: str
    """Of its last write; 0: there is no such key."""


class Optimistic(ABC):
    """The operations of a `KeyValue` that depend on what is there."""

    @abstractmethod
    def _read(self, keys: Sequence[str]) -> dict[str, Found]:
        """Return what is under the keys at one moment, newer than all completed writes."""

    @abstractmethod
    def _write(self, values: Mapping[str, Any], read: Mapping[str, Found]) -> bool:
        """Write all values, unless a key that was read has changed; return whether they were
        written."""

    def append(self, key: str, value: Any) -> None:
        """Append to the list under the key; creates it if it does not exist."""
        self._update({key}, lambda there: {key: [*(there[key] or ()), value]})

    def add(self, key: str, delta: int) -> int:
        """Add to the number under the key (0 if it does not exist), and return the sum."""
        written = self._update({key}, lambda there: {key: (there[key] or 0) + delta})
        return int(written[key])

    def txn(self, ops: Sequence[Sequence[Any]]) -> list[list[Any]]:
        """Do all ops atomically, or none; see `KeyValue.txn`."""
        results: list[list[Any]] = []

        def play(there: Mapping[str, Any]) -> dict[str, Any]:
            results.clear()
            now, written = dict(there), {}
            for f, key, value in ops:
                if f != "r":
                    written[key] = now[key] = [*(now[key] or ()), value] if f == "append" else value
                results.append([f, key, now[key] if f == "r" else value])
            return written

        self._update({key for _, key, _ in ops}, play)
        return results

    def _update(
        self, keys: set[str], change: Callable[[Mapping[str, Any]], dict[str, Any]]
    ) -> dict[str, Any]:
        """Write the result of `change` for the values under `keys`, atomically; return it.

        If another client has changed one of them since they were read, all is tried again;
        DefiniteError `contention` after too many attempts.
        """
        for _ in range(_ATTEMPTS):
            read = self._read(sorted(keys))
            written = change({key: found.value for key, found in read.items()})
            if not written or self._write(written, read):
                return written
        raise DefiniteError(
            "contention", f"other clients changed the keys during all {_ATTEMPTS} attempts"
        )
