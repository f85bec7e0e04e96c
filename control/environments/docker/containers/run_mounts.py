"""Makes the options of `docker run` mount copies instead of the user's folders and volumes."""

import csv
import io
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from labrys.control.environments.docker.containers.copies import (
    Bind,
    Copies,
    can_be_copied,
    is_copy,
)
from labrys.control.errors import UsageError


class _Mount(NamedTuple):
    """An option that mounts a path or a named volume."""

    source: str
    is_bind: bool
    is_read_only: bool
    with_source: Callable[[str], str]
    """Returns the option with another source."""


def with_copies(options: Sequence[str], copies: Copies) -> list[str]:
    """Return the options with the copies, which it makes. Raises MachineError and UsageError."""
    parsed = [*_parsed(options)]
    mounts = [each for each in parsed if isinstance(each, _Mount)]
    sources = copies.of_binds([Bind(it.source, it.is_read_only) for it in mounts if it.is_bind])
    sources |= {it.source: copies.of_volume(it.source) for it in mounts if not it.is_bind}
    return [
        each if isinstance(each, str) else each.with_source(sources.get(each.source, each.source))
        for each in parsed
    ]


def assert_writes_only_copies(
    node: str, mounts: Sequence[Mapping[str, Any]], is_of_run: Callable[[str], bool]
) -> None:
    """Raise UsageError if a container has got real data in a way that `with_copies` does not see.

    `mounts` are as the engine lists them, and `is_of_run` gets the name of a volume.
    """
    for mount in (each for each in mounts if each["RW"] and each["Type"] in ("bind", "volume")):
        source = mount.get("Name") or mount["Source"]
        is_bind = mount["Type"] == "bind"
        if (can_be_copied(source) and not is_copy(source)) if is_bind else not is_of_run(source):
            raise UsageError(
                f"{node}: docker_options: the container could change the real {source}; mount it "
                "read-only, or with an option --volume of its own, which gets a copy"
            )


def _parsed(options: Sequence[str]) -> Iterator[str | _Mount]:
    words = iter(options)
    for word in words:
        flag, value = ("-v", word[2:]) if word.startswith("-v") else word.partition("=")[::2]
        if flag not in ("-v", "--volume", "--mount"):
            yield word
            continue
        value = value.removeprefix("=") or next(words, "")
        yield _of_mount(value) if flag == "--mount" else _of_volume(value)


def _of_volume(value: str) -> str | _Mount:
    source, _, rest = value.partition(":")
    if not rest:  # an anonymous volume
        return f"--volume={value}"
    is_read_only = "ro" in rest.partition(":")[2].split(",")
    is_bind = source.startswith(("/", "."))
    return _Mount(source, is_bind, is_read_only, lambda other: f"--volume={other}:{rest}")


def _of_mount(value: str) -> str | _Mount:
    fields = next(csv.reader([value]), [])
    given = {key.lower(): its for key, _, its in (field.partition("=") for field in fields)}
    source, kind = given.get("source") or given.get("src"), given.get("type", "volume")
    if "volume-opt" in given:
        raise UsageError(
            f"docker_options: --mount {value}: `volume-opt` may point to real data; mount the "
            "folder itself, which gets a copy"
        )
    if not source or kind not in ("bind", "volume"):
        return f"--mount={value}"

    def with_source(other: str) -> str:
        kept = [each for each in fields if each.partition("=")[0].lower() not in ("source", "src")]
        csv.writer(line := io.StringIO(), lineterminator="").writerow([*kept, f"source={other}"])
        return f"--mount={line.getvalue()}"

    is_read_only = given.get("readonly", given.get("ro", "false")).lower() in ("", "1", "true")
    return _Mount(source, kind == "bind", is_read_only, with_source)
