"""Finds a suite's tests by the names that releases before 0.4 gave them."""

from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import msgspec

from labrys.control.stored_file import read_stored


class _Summary(msgspec.Struct):
    renamed: dict[str, str] = {}


def has_former_name(release: str | None) -> bool:
    """Whether this release stored a suite's runs under such names."""
    return release in (None, "0.2.0", "0.3.0")


def current_names(former: str, runs_dir: Path) -> Iterator[str]:
    """Yield the name that this test has today in each suite that has renamed it."""
    for suite in runs_dir.glob("suites/*"):
        for file in sorted(suite.glob("*/summary.json"), reverse=True):
            # If a summary is damaged, an earlier one has the name too.
            with suppress(OSError, ValueError, msgspec.DecodeError):
                renamed = msgspec.json.decode(read_stored(file), type=_Summary).renamed
                if former in renamed:
                    yield Path(renamed[former]).name
                    break
