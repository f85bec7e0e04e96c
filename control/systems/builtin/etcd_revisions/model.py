"""What etcd promises about the keys with one prefix."""

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from labrys.checkers.promises.choices import choose, new_id
from labrys.checkers.promises.results import ANY
from labrys.workloads.client import DefiniteError


class Pair(NamedTuple):
    """A key that exists."""

    value: str
    revision: Any
    created: Any
    version: int
    lease: Any


class Folder:
    """A few keys, with all their earlier states.

    Other folders take revisions too, so the model cannot compute one. It treats each as a new id,
    and the client checks that they grow.
    """

    def __init__(self) -> None:
        self.pairs: dict[str, Pair] = {}
        self.leases: list[Any] = []
        self.history: list[tuple[Any, dict[str, Pair]]] = []

    def __repr__(self) -> str:
        return repr({name: (pair.value, pair.revision) for name, pair in self.pairs.items()})

    def write(self, action: str, name: str, value: str) -> dict[str, Any] | None:
        """See the client, as for all other methods."""
        names = [*self.pairs] if action == "clear" else [name]
        before = _shown(self.pairs, names)
        revision = self._commit(dict.fromkeys(names, value if action == "put" else None))
        return revision and {"name": name, "revision": revision, "before": before}

    def swap(self, seen: Mapping[str, Any], value: str, deletes: bool) -> dict[str, Any]:
        name = seen["name"]
        if name not in self.pairs or self.pairs[name].revision != seen["revision"]:
            return {"revision": ANY, "swapped": False, "found": _shown(self.pairs, [name])}
        revision = self._commit({name: None if deletes else value})
        return {"revision": revision, "swapped": True, "found": []}

    def transact(self, steps: Mapping[str, str], value: str) -> dict[str, Any]:
        found = _shown(self.pairs, [name for name in steps if steps[name] == "get"])
        changed = [name for name in steps if steps[name] != "get"]
        revision = self._commit({name: value if steps[name] == "put" else None for name in changed})
        return {"revision": revision or ANY, "found": found}

    def grant(self) -> Any:
        self.leases.append(new_id())
        return self.leases[-1]

    def attach(self, lease: Any, name: str, value: str) -> dict[str, Any]:
        if lease not in self.leases:
            raise DefiniteError("no-lease")
        return {"revision": self._commit({name: value}, lease)}

    def revoke(self, lease: Any) -> dict[str, Any]:
        if lease not in self.leases:
            raise DefiniteError("no-lease")
        self.leases.remove(lease)
        attached = [name for name, pair in self.pairs.items() if pair.lease == lease]
        return {"revision": self._commit(dict.fromkeys(attached)) or ANY}

    def read(self, name: str | None) -> list[dict[str, Any]]:
        return _shown(self.pairs, [*self.pairs] if name is None else [name])

    def page(self) -> dict[str, Any]:
        return {"names": sorted(self.pairs)[:2], "count": len(self.pairs)}

    def read_at(self, revision: Any) -> list[dict[str, Any]]:
        pairs = self.history[self._place_of(revision)][1]
        return _shown(pairs, [*pairs])

    def changes(self, since: Any) -> list[dict[str, Any]]:
        events, first = [], self._place_of(since)
        before = self.history[first - 1][1] if first else {}
        for revision, pairs in self.history[first:]:
            for name in sorted({*before, *pairs}):
                if before.get(name) != pairs.get(name):
                    events += _shown(pairs, [name]) or [{"name": name, "revision": revision}]
            before = pairs
        return events

    def _commit(self, values: Mapping[str, str | None], lease: Any = None) -> Any:
        """Write and delete keys in one revision, and return it; None if that changes nothing."""
        if all(value is None and name not in self.pairs for name, value in values.items()):
            return None
        revision, pairs = new_id(), {**self.pairs}
        for name, value in values.items():
            old = pairs.pop(name, None)
            if value is not None:
                created, version = (old.created, old.version + 1) if old else (revision, 1)
                pairs[name] = Pair(value, revision, created, version, lease)
        self.pairs = dict(sorted(pairs.items()))
        self.history.append((revision, self.pairs))
        return revision

    def _place_of(self, revision: Any) -> int:
        """Return where a revision is in the history. The client checks whether it may be gone."""
        if choose([False, True]):
            raise DefiniteError("compacted")
        revisions = [each for each, _ in self.history]
        assert revision in revisions
        return revisions.index(revision)


def _shown(pairs: Mapping[str, Pair], names: Sequence[str]) -> list[dict[str, Any]]:
    return [{"name": name, **pairs[name]._asdict()} for name in sorted(names) if name in pairs]
