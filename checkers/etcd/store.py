"""What an etcd store holds after each revision, and what it has to answer."""

from collections.abc import Mapping
from typing import Final, NamedTuple, TypeAlias

import msgspec

from labrys.checkers.etcd.report import (
    Condition,
    Content,
    Found,
    KeyValue,
    Range,
    Txn,
    TxnAnswer,
)
from labrys.checkers.text import counted
from labrys.checkers.wording import shown

_ONWARD: Final = "\0"
"""As the end of a range: it has none."""


class Wrong(Exception):
    """No order of the requests explains what a client was told."""


class Stored(msgspec.Struct, frozen=True, gc=False):
    """A key's value, and what etcd knows of it."""

    content: Content
    revision: int
    """Of its last change."""
    version: int
    """How often it was put since it was created."""
    lease: int = 0


Keys: TypeAlias = Mapping[str, Stored | None]
"""What is stored under some keys; None: nothing."""


class Past(NamedTuple):
    """What the last change replaced, key by key, and the past of the revision before."""

    replaced: tuple[tuple[str, Stored | None], ...]
    earlier: "Past | None"


class Store:
    """The keys and leases after a revision."""

    def __init__(self, *, has_versions: bool = False) -> None:
        self.has_versions = has_versions
        """Whether the report records versions, so that one that is left out is 0, and wrong."""
        self.revision = 1
        self.keys: dict[str, Stored] = {}
        self.leases: set[int] = set()
        self.past: Past | None = None
        """Copies of a store share the past that they have in common."""
        self.late: frozenset[int] = frozenset()
        """Requests without an answer that took effect."""

    def copy(self) -> "Store":
        """Return an equal store."""
        other = Store(has_versions=self.has_versions)
        other.revision = self.revision
        other.keys = dict(self.keys)
        other.leases = set(self.leases)
        other.past = self.past
        other.late = self.late
        return other

    def become(self, change: Keys) -> None:
        """Make the next revision."""
        self.past = Past(tuple((key, self.keys.get(key)) for key in change), self.past)
        self.revision += 1
        for key, stored in change.items():
            if stored is None:
                self.keys.pop(key, None)
            else:
                self.keys[key] = stored

    def at(self, revision: int) -> Keys:
        """Return the keys as they were after this revision, or an earlier one."""
        then: dict[str, Stored | None] = {}
        past = self.past
        for _ in range(self.revision - revision):
            assert past is not None, "every change has a past"
            then.update(past.replaced)
            past = past.earlier
        return _overlaid(then, self.keys)

    def held_by(self, lease: int) -> Keys:
        """Return what the end of a lease changes, in the order in which etcd removes the keys."""
        return dict.fromkeys(sorted(key for key, one in self.keys.items() if one.lease == lease))

    def play(self, txn: Txn, told: TxnAnswer | None = None) -> Keys:
        """Return what a transaction changes. Raises Wrong if the client was told another result."""
        holds = all(map(self._holds, txn.conditions or ()))
        steps = (txn.on_success if holds else txn.on_failure) or ()
        results = None if told is None else told.results or ()
        if told is not None and told.failure is holds:
            raise Wrong(f"its conditions {'held' if holds else 'did not hold'}")
        if results is not None and len(results) != len(steps):
            raise Wrong(f"it has {len(steps)} operations, not {len(results)}")
        change: dict[str, Stored | None] = {}
        for number, step in enumerate(steps):
            result = None if results is None else results[number]
            keys = _overlaid(change, self.keys)
            if step.type == "range-operation":
                if result is not None:
                    assert_found(keys, step.range, result, has_versions=self.has_versions)
            elif step.type == "put-operation":
                put = step.put
                if put.lease and put.lease not in self.leases:
                    if told is not None:
                        raise Wrong(f"there was no lease {put.lease}")
                    return {}
                there = keys.get(put.key)
                version = 1 if there is None else there.version + 1
                change[put.key] = Stored(put.value.content, self.revision + 1, version, put.lease)
            else:
                key = step.delete.key
                is_there = keys.get(key) is not None
                if result is not None and result.deleted != is_there:
                    raise Wrong(f"{shown(key)} was {'there' if is_there else 'not there'}")
                if is_there:
                    change[key] = None
        return change

    def _holds(self, condition: Condition) -> bool:
        stored = self.keys.get(condition.key)
        if condition.expected_version:
            return stored is not None and stored.version == condition.expected_version
        return (stored.revision if stored else 0) == condition.expected_revision


def assert_found(keys: Keys, asked: Range, told: Found, *, has_versions: bool = False) -> None:
    """Raise Wrong if `told` is not what a range finds among some keys."""
    start, end = asked.start, asked.end
    if end:
        names = sorted(
            key
            for key, stored in keys.items()
            if start <= key and (key < end or end == _ONWARD) and stored is not None
        )
    else:
        names = [start] if keys.get(start) is not None else []
    there = len(names)
    if asked.limit > 0:
        del names[asked.limit :]
    found = told.kvs or ()
    for name, one in zip(names, found, strict=False):
        stored = keys[name]
        assert stored is not None, "only those were kept"
        if one.key > name:
            raise Wrong(f"{_shown(name, stored)} is missing")
        if one.key < name:
            raise Wrong(f"{shown(one.key)} was not there")
        if (
            one.mod_revision != stored.revision
            or (one.version != stored.version and (one.version or has_versions))
            or one.value.content != ("" if asked.keys_only else stored.content)
        ):
            raise Wrong(f"there was {_shown(name, stored)}, not {_told(one)}")
    if 0 < asked.limit < len(found):
        raise Wrong(
            f"the response has {len(found)} keys, more than the requested limit of {asked.limit}"
        )
    if len(found) > len(names):
        raise Wrong(f"{shown(found[len(names)].key)} was not there")
    if len(found) < len(names):
        raise Wrong(f"{shown(names[len(found)])} is missing")
    if told.count != there:
        raise Wrong(f"there were {counted(there, 'key')}, not {told.count}")


def _overlaid(change: Keys, keys: Keys) -> Keys:
    """Return the keys as a transaction sees them after its first operations."""
    return {**keys, **change} if change else keys


def _shown(key: str, stored: Stored) -> str:
    place = f"revision {stored.revision}, version {stored.version}"
    return f"{shown(key)} = {shown(stored.content)} ({place})"


def _told(one: KeyValue) -> str:
    return _shown(one.key, Stored(one.value.content, one.mod_revision, one.version))
