"""The client of the workload `revisions`: the calls that etcd's own robustness tests send.

An object is a folder of three keys, which `model.Folder` describes. What concerns the whole cluster
is asserted here and in `watch`: that revisions grow, and which of them may have been compacted.
"""

import random
import time
from collections.abc import Iterator, Mapping
from contextlib import closing, contextmanager
from itertools import groupby
from operator import itemgetter
from typing import Any, Final

from labrys.control.systems.builtin.etcd_revisions.gateway import (
    COMPACTED,
    Gateway,
    decoded,
    encoded,
)
from labrys.control.systems.builtin.etcd_revisions.watch import OpenWatch, pair_of
from labrys.workloads.client import DefiniteError, IndefiniteError
from labrys.workloads.promises.marks import eventually, invariant, operation, query
from labrys.workloads.promises.values import result_of, unique

NAME: Final = "revisions"
_NAMES: Final = ("a", "b", "c")
_MARKER: Final = "marker"
"""A key of each folder that sorts after the others, and that the model does not have."""
_ACTIONS: Final = ("put", "put", "put", "delete", "delete", "clear")
_VALUE: Final = unique("v{}")
_LEASE_TTL_S: Final = 10**9
"""No lease expires, however much time a test lets pass."""
_LASTING_WATCHES: Final = 3
"""How many watches of a member are never replaced, so that they meet its faults."""
_BEHIND: Final = (None, 0, 2, 8, 30)
_AHEAD: Final = (1, 5, 40, 400, 400)
"""How far from the newest revision a watch starts. None lets the member choose."""
_REPLAYED_MAX: Final = 1000
"""No watch starts further back. Without compactions, each would replay the whole of a long run."""


def _steps(rng: random.Random) -> dict[str, str]:
    """Draw a transaction. etcd does not let it write a key twice."""
    return {name: rng.choice(("get", "put", "put", "delete")) for name in rng.sample(_NAMES, 3)}


class Revisions(Gateway):
    """etcd's writes, transactions and leases, with reads and watches at old revisions"""

    @operation(action=_ACTIONS, name=_NAMES, value=_VALUE)
    def write(self, key: str, action: str, name: str, value: str) -> dict[str, Any] | None:
        """Put or delete a key, or clear the folder. Return None if that changes nothing."""
        if action == "put":
            revision, done = self.linearizable("kv/put", _put(key, name, value) | {"prev_kv": True})
            before = [done["prev_kv"]] if "prev_kv" in done else []
        else:
            keys = _keys(key, None if action == "clear" else name)
            revision, done = self.linearizable("kv/deleterange", keys | {"prev_kv": True})
            before = done.get("prev_kvs", [])
            assert int(done.get("deleted", 0)) == len(before), "a deletion miscounted its keys"
            if not before:
                return None
        return {"name": name, "revision": revision, "before": [*map(_pair, before)]}

    @operation(seen=result_of(write), value=_VALUE, deletes=(False, False, True))
    def swap(self, key: str, seen: Mapping[str, Any], value: str, deletes: bool) -> dict[str, Any]:
        """Change a key unless it has changed since it was seen, as Kubernetes does."""
        name = seen["name"]
        unchanged = {**_keys(key, name), "target": "MOD", "mod_revision": seen["revision"]}
        body = {
            "compare": [unchanged | {"result": "EQUAL"}],
            "success": [_step(key, name, "delete" if deletes else "put", value)],
            "failure": [_step(key, name, "get", value)],
        }
        revision, done = self.linearizable("kv/txn", body)
        return {"revision": revision, "swapped": "succeeded" in done, "found": _found(done)}

    @operation(steps=_steps, value=_VALUE)
    def transact(self, key: str, steps: Mapping[str, str], value: str) -> dict[str, Any]:
        """Read, put and delete several keys at once."""
        requests = [_step(key, name, action, value) for name, action in steps.items()]
        revision, done = self.linearizable("kv/txn", {"success": requests})
        return {"revision": revision, "found": _found(done)}

    @operation
    def grant(self, key: str) -> str:
        """Return a new lease."""
        return str(self.linearizable("lease/grant", {"TTL": _LEASE_TTL_S})[1]["ID"])

    @operation(lease=result_of(grant), name=_NAMES, value=_VALUE)
    def attach(self, key: str, lease: str, name: str, value: str) -> dict[str, Any]:
        """Put a key that disappears with the lease."""
        revision, _ = self.linearizable("kv/put", _put(key, name, value) | {"lease": lease})
        return {"revision": revision}

    @operation(lease=result_of(grant))
    def revoke(self, key: str, lease: str) -> dict[str, Any]:
        """End a lease, and so delete its keys."""
        return {"revision": self.linearizable("lease/revoke", {"ID": lease})[0]}

    @query(name=("a", None))
    def read(self, key: str, name: str | None) -> list[dict[str, Any]]:
        """Return one key, or the whole folder."""
        return [*map(_pair, self._range(_keys(key, name)).get("kvs", ()))]

    @query
    def page(self, key: str) -> dict[str, Any]:
        """Return the first two names, and how many there are."""
        found = self._range(_keys(key) | {"limit": 2, "keys_only": True})
        names = [_pair(pair)["name"] for pair in found.get("kvs", ())]
        return {"names": names, "count": int(found.get("count", 0))}

    @query(revision=result_of(write, "revision"))
    def read_at(self, key: str, revision: int) -> list[dict[str, Any]]:
        """Return the folder as it was at a revision."""
        compacted = self.known.compacted
        try:
            found = self._range(_keys(key) | {"revision": revision})
        except DefiniteError as error:
            raise (self._compacted(revision) if error.code == COMPACTED else error) from None
        assert revision >= compacted, "a compacted revision was served"
        return [*map(_pair, found.get("kvs", ()))]

    @query(since=result_of(write, "revision"))
    def changes(self, key: str, since: int) -> list[dict[str, Any]]:
        """Return the folder's events from a revision on. A marker shows when all have arrived."""
        until_s = time.monotonic() + self.timeout_s
        last, _ = self.linearizable("kv/put", _put(key, _MARKER, self.node))
        wanted = {**_keys(key, end="~"), "start_revision": since}
        events: list[dict[str, Any]] = []
        with closing(self.stream("POST", "/v3/watch", {"create_request": wanted})) as stream:
            while not events or events[-1]["revision"] < last:
                line = stream.next(until_s - time.monotonic())
                if line is None or "result" not in line:
                    raise IndefiniteError("timeout", f"the watch did not reach revision {last}")
                if line["result"].get("compact_revision"):
                    raise self._compacted(since)
                events += (_pair(pair_of(each)) for each in line["result"].get("events", ()))
        own = (each for each in events if each["name"] != _MARKER and each["revision"] < last)
        # The events of one revision may come in any order, but the revisions may not.
        revisions = (its for _, its in groupby(own, itemgetter("revision")))
        return [each for its in revisions for each in sorted(its, key=itemgetter("name"))]

    @invariant(behind=_BEHIND, ahead=_AHEAD, asks_progress=(False, True))
    def follow(self, behind: int | None, ahead: int, asks_progress: bool) -> None:
        """Check the member's watches. Then watch from a recent, a future and the oldest revision.

        The oldest one is where a client resumes after a compaction.
        """
        known, newest = self.known, self.known.newest
        recent = 0 if behind is None else max(2, newest - behind)
        oldest = max(2, int(min(known.may_be_compacted, newest)))
        starts = (recent, newest + ahead, *[oldest] * (newest - oldest <= _REPLAYED_MAX))
        with self._watches(self.node) as watches:
            for watch in [*watches]:
                watches.remove(watch)  # One that fails its check is not checked again.
                if watch.check():
                    watches.append(watch)
            while len(watches) > _LASTING_WATCHES:
                watches.pop().close()
            for start in starts:
                watch = OpenWatch(self, start, asks_progress=asks_progress and known.has_progress)
                watches.append(watch)
        self.linearizable("kv/range", _keys(_MARKER))  # A member that is cut off must not pass.

    @eventually
    def catch_up(self) -> None:
        """Write a key. Every open watch has to report that revision, and so does a new one."""
        known, until_s = self.known, time.monotonic() + self.timeout_s / 2
        if known.goal is None:
            revision, _ = self.linearizable("kv/put", _put(_MARKER, _MARKER, self.node))
            known.goal = revision, OpenWatch(self, revision, asks_progress=False)
        revision, new = known.goal
        with self._watches(*known.watches.copy()) as watches:
            behind = [each.node for each in (new, *watches) if each.is_behind(revision, until_s)]
            assert not behind, "an open watch has not reached the newest revision"
            known.goal = None
            new.close()
        awaited = new.awaited
        assert awaited > revision, "a new watch ended before its first event"

    @contextmanager
    def _watches(self, *nodes: str) -> Iterator[list[OpenWatch]]:
        """Take the watches of these members, so that no other client reads them meanwhile."""
        known = self.known
        with known.lock:
            watches = [each for node in nodes for each in known.watches.pop(node, ())]
        try:
            yield watches
        finally:
            with known.lock:
                for each in watches:
                    known.watches.setdefault(each.node, []).append(each)

    def _range(self, request: Mapping[str, Any]) -> dict[str, Any]:
        _, found = self.linearizable("kv/range", request)
        is_cut = len(found.get("kvs", ())) < int(found.get("count", 0))
        assert bool(found.get("more")) == is_cut, "a range was wrong about having more keys"
        return found

    def _compacted(self, revision: int) -> DefiniteError:
        """Return the refusal for a revision that the member no longer has."""
        requested = self.known.may_be_compacted
        assert revision < requested, "a revision is gone although nobody had compacted it"
        return DefiniteError(COMPACTED)


def _keys(folder: str, name: str | None = None, *, end: str = "d") -> dict[str, Any]:
    if name is None:
        return {"key": encoded(f"{folder}/"), "range_end": encoded(f"{folder}/{end}")}
    return {"key": encoded(f"{folder}/{name}")}


def _put(folder: str, name: str, value: str) -> dict[str, Any]:
    return _keys(folder, name) | {"value": encoded(value)}


def _step(folder: str, name: str, action: str, value: str) -> dict[str, Any]:
    if action == "put":
        return {"request_put": _put(folder, name, value)}
    return {"request_range" if action == "get" else "request_delete_range": _keys(folder, name)}


def _found(transaction: Mapping[str, Any]) -> list[dict[str, Any]]:
    """Return the keys that a transaction has read, in order."""
    ranges = (each.get("response_range", {}) for each in transaction.get("responses", ()))
    pairs = (_pair(pair) for found in ranges for pair in found.get("kvs", ()))
    return sorted(pairs, key=itemgetter("name"))


def _pair(pair: Mapping[str, Any]) -> dict[str, Any]:
    """Return a key as the model shows it. A deleted key has only its name and revision."""
    shown = {"name": decoded(pair["key"]).rpartition("/")[2], "revision": int(pair["mod_revision"])}
    if "create_revision" not in pair:
        return shown
    return shown | {
        "value": decoded(pair.get("value", "")),
        "created": int(pair["create_revision"]),
        "version": int(pair["version"]),
        "lease": pair.get("lease"),
    }
