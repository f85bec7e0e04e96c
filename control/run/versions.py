"""What a run depends on beside its spec, so that `labrys replay` can say what changed."""

import functools
import platform
import sys
from collections.abc import Iterator, Mapping, Sequence
from itertools import takewhile
from pathlib import Path
from typing import Final

from labrys.checkers.verdict import Verdict
from labrys.control.base.fingerprint import fingerprint
from labrys.control.scenario.stored import files_now, spec_of
from labrys.control.spec.project.tested import Tested, read_tested
from labrys.control.store.provenance.record import record_of
from labrys.control.store.run_directory import RunDirectory
from labrys.node.storage.version import RELEASE

_NAMED_MAX: Final = 8
_OF_A_KIND_MAX: Final = 3
"""Of files, and of images: many of them must not hide another labrys."""
_DIGEST_MAX: Final = len("sha256:") + 12
_FEATURES: Final = "CPU features"
_ALL_FILES: Final = "files of the program"
"""The first of the versions that the simulation of a program adds."""


@functools.cache
def versions() -> dict[str, str]:
    """Return the versions of labrys, the interpreter, the C library and all packages."""
    # By the names of folders: reading the descriptions of all packages takes half a second.
    folders = [folder for path in sys.path for folder in Path(path).glob("*.dist-info")]
    found = (folder.stem.partition("-") for folder in reversed(folders))
    packages = {name: version for name, _, version in found if name != "labrys"}
    return {
        "labrys": f"{RELEASE} ({fingerprint()})",
        "Python": f"{platform.python_version()} ({platform.machine()})",
        "C library": " ".join(platform.libc_ver()),
        **{name: packages[name] for name in sorted(packages, key=str.lower)},
    }


def why(before: RunDirectory, after: RunDirectory) -> str:
    """Say what differs between all that two runs depend on."""
    found = changed_between(before, after)
    old, new = read_tested(before.path), read_tested(after.path)
    if not found and old and new and old.project != new.project:  # a program may look at that
        found = [(f"only the project's location ({old.project}, now {new.project})")]
    return _in_words(before.stored_results().versions, found)


def changed_between(before: RunDirectory, after: RunDirectory) -> list[str]:
    """Return what differs between two runs beside their specs, the user's code first."""
    old, new = read_tested(before.path), read_tested(after.path)
    was, now = before.stored_results(), after.stored_results()
    has_failed = now.verdict is Verdict.ERROR
    own = [*_of_tested(old, new, has_failed=has_failed)] if old and new else []
    both = was.versions, now.versions
    if was.environment != now.environment:  # only some know the nodes' files
        both = _without_nodes(was.versions), _without_nodes(now.versions)
    return list(dict.fromkeys([*own, *_of_versions(*both)]))  # a program may be in both


def installs_differ(before: RunDirectory, after: RunDirectory) -> bool:
    """Whether `install` gave the nodes different files, although it had the same inputs."""
    was, now = (run.stored_results().versions for run in (before, after))
    old, new = read_tested(before.path), read_tested(after.path)
    if was.get("labrys") != now.get("labrys") or (old and new and any(_of_tested(old, new))):
        return False
    checksums = {was.get(_ALL_FILES), now.get(_ALL_FILES)}
    return len(checksums) > 1 and all(checksums)


def changed_here(run: RunDirectory) -> list[str]:
    """Return what differs from a run now, as far as that shows without another one."""
    own: list[str] = []
    if (old := read_tested(run.path)) is not None:
        own += _of_tested(old, record_of(run.path, spec_of(run), files_now(run).values()))
    was = _without_nodes(run.stored_results().versions)
    return [*own, *_of_versions(was, versions())]


def listed(found: Sequence[str]) -> str:
    more = len(found) - _NAMED_MAX
    return ", ".join([*found[:_NAMED_MAX], *([f"{more} more packages or files"] * (more > 0))])


def _in_words(old: Mapping[str, str], found: Sequence[str]) -> str:
    if found:
        return f"Changed since then: {listed(found)}"
    if not old:
        return "The run may have been recorded by another version of labrys."
    if "native kernel" in old:
        return (
            "labrys, Python, packages, programs, libraries and the CPU are the same as in the "
            "original run"
        )
    return "labrys, Python, all packages and the program are the same as in the original run"


def _without_nodes(versions: Mapping[str, str]) -> dict[str, str]:
    """Return the versions without those that only a simulated run has."""
    return dict(takewhile(lambda pair: pair[0] != _ALL_FILES, versions.items()))


def _of_tested(old: Tested, new: Tested, *, has_failed: bool = False) -> Iterator[str]:
    """Yield what differs. What only the old run has used counts if the new one `has_failed`."""
    if old.commit and new.commit:
        if old.commit != new.commit:
            yield f"commit ({old.commit[:10]}, now {new.commit[:10]})"
        if None not in (old.dirty, new.dirty) and old.dirty_checksum != new.dirty_checksum:
            now = "other edits" if old.dirty_files == new.dirty_files else new.state
            yield f"checkout ({old.state}; now {now})"
    images = ((f"image {name}", *pair) for name, *pair in _paired(old.images, new.images))
    for pairs in (images, _paired({**old.programs, **old.files}, {**new.programs, **new.files})):
        found = [
            f"{name} ({before[:_DIGEST_MAX]}, now {after[:_DIGEST_MAX] if after else 'not used'})"
            for name, before, after in pairs
            if before and not (after and _are_alike(before, after)) and (after or has_failed)
        ]
        yield from found[:_OF_A_KIND_MAX]
        if more := len(found[_OF_A_KIND_MAX:]):
            yield f"{more} more of these"


def _are_alike(checksum: str, other: str) -> bool:
    """A run has only the first digits for a file that it may not store."""
    return checksum.startswith(other) or other.startswith(checksum)


def _of_versions(was: Mapping[str, str], now: Mapping[str, str]) -> list[str]:
    if not (was and now):
        return []
    found = []
    for name, before, after in _paired(was, now):
        if before != after and name == _FEATURES and before and after:
            had, has = {*before.split()}, {*after.split()}
            words = (f"{'+' if one in has else '-'}{one}" for one in sorted(had ^ has))
            found.append(f"{name} ({' '.join(words)})")
        elif before != after:
            found.append(f"{name} ({before or 'none'}, now {after or 'none'})")
    return found


def _paired(
    old: Mapping[str, str], new: Mapping[str, str]
) -> Iterator[tuple[str, str | None, str | None]]:
    """Yield each name with both values. A file that has moved is known by the end of its path."""
    unpaired = [name for name in new if name not in old]
    for name, before in old.items():
        now = name
        if name not in new:
            alike = (each for each in unpaired if _same_end(name, each))
            now = max(alike, key=functools.partial(_same_end, name), default=name)
            unpaired = [each for each in unpaired if each != now]
        yield now, before, new.get(now)
    yield from ((name, None, new[name]) for name in unpaired)


def _same_end(one: str, other: str) -> int:
    """Return how many names at the end of two paths are the same."""
    pairs = zip(reversed(one.split("/")), reversed(other.split("/")), strict=False)
    return len([*takewhile(lambda pair: pair[0] == pair[1], pairs)])
