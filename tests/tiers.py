"""A pytest plugin that selects and orders the cases of a tier, or of one shard of it.

The tiers follow from a few marks, from `gate.txt` and from the costs in `durations.json`:

- `nightly` has the cases with that mark. `nightly_cases(PATTERN)` gives it to the cases whose ids
  match. No case moves there by its cost, because that would part a bug from its twin.
- `test` has the cases marked `smoke`, and the cheap cases that are not marked `integration`.
- `gate` has the cases that `gate.txt` lists, and the quick cases that are not marked `integration`.
- `integration` has the gate and all other cases.

The timeout of a slow case also follows from its recorded wall time.
"""

import re
from collections import defaultdict
from collections.abc import Generator, Mapping, Set
from pathlib import Path
from typing import NamedTuple

import pytest
from pytest_timeout import get_env_settings
from tests.costs import Case, Cost, case_of, names_tests, read

QUICK_S = 0.25
"""A case that starts no process and needs fewer CPU seconds is in the gate without being listed."""
UNRECORDED = Cost(0.01, 0.01)
"""What a cheap case costs on average."""
PIECE_S = 120
"""Shards split a group into pieces of about this wall time, because a group has only one worker."""
TIMEOUT_FACTOR = 4
"""A case may take this many times its recorded wall time, which varies with its neighbors' load."""
INCLUDES = {
    "test": {"test"},
    "gate": {"gate"},
    "integration": {"gate", "integration"},
    "nightly": {"nightly"},
    "all": {"test", "gate", "integration", "nightly"},
}
"""The tiers that each value of `--tier` runs."""


class Entry(NamedTuple):
    tier: str
    group: str
    """The cases of a group run in one worker."""
    cost: Cost


ENTRIES = pytest.StashKey[dict[Case, Entry]]()
"""All collected cases, including the deselected ones."""


def read_gate(path: Path) -> set[str]:
    """Return the files, tests and cases that are listed for the gate."""
    return {line for line in path.read_text().splitlines() if line and not line.startswith("#")}


def names_of(case: Case) -> set[str]:
    """Return the lines that would put a case into the gate."""
    return {case.file, f"{case.file}::{case.name.partition('[')[0]}", f"{case.file}::{case.name}"}


def tier_of(marks: Set[str], cost: Cost | None, is_listed: bool) -> str:
    """Return the tier of a case, given the names of its marks and its recorded cost."""
    if "nightly" in marks:
        return "nightly"
    if "smoke" in marks or ("integration" not in marks and cost is None):
        return "test"
    if is_listed or ("integration" not in marks and cost.cpu_s < QUICK_S):
        return "gate"
    return "integration"


def shards_of(entries: Mapping[Case, Entry], count: int) -> list[set[Case]]:
    """Divide the cases into shards of about equal weight, whatever order they come in."""
    pieces, wall_s = defaultdict(dict), defaultdict(float)
    for case, (_, group, cost) in sorted(entries.items()):
        wall_s[group] += cost.wall_s
        pieces[group, wall_s[group] // PIECE_S][case] = cost.weight
    shards, weights = [set() for _ in range(count)], [0.0] * count
    for piece in sorted(pieces.values(), key=lambda piece: -sum(piece.values())):
        lightest = weights.index(min(weights))
        shards[lightest].update(piece)
        weights[lightest] += sum(piece.values())
    return shards


def shard(text: str) -> tuple[int, int]:
    """Parse the value of `--shard`."""
    number, count = map(int, text.split("/"))
    if not 1 <= number <= count:
        raise ValueError(text)
    return number, count


def add_options(parser: pytest.Parser) -> None:
    """Add `--tier` and `--shard`."""
    parser.addoption(
        "--tier",
        action="append",
        choices=INCLUDES,
        help="run the cases of the make target with this name, or all cases; may be repeated "
        "(default: all but those marked nightly, unless you name a test or give -m)",
    )
    parser.addoption(
        "--shard",
        type=shard,
        default="1/1",
        metavar="K/N",
        help="divide the cases of the tiers into N shards of equal cost, and run shard K",
    )


class Tiers:
    """The plugin. It reads `durations.json` and `gate.txt` from `folder`."""

    def __init__(self, config: pytest.Config, folder: Path) -> None:
        self._config = config
        self._recorded = read(folder / "durations.json")
        self._gate = read_gate(folder / "gate.txt")

    @pytest.hookimpl(wrapper=True)
    def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> Generator[None]:
        """Group the tests, keep those of the shard, and begin with the longest groups."""
        cases = {item: case_of(item) for item in items}  # before -k and -m leave some out
        for item in items:
            for mark in [*item.iter_markers("nightly_cases")]:
                if re.search(mark.args[0], item.name.partition("[")[2].removesuffix("]")):
                    item.add_marker(pytest.mark.nightly)
            if item.get_closest_marker("xdist_group") is None:
                item.add_marker(pytest.mark.xdist_group(cases[item].file))
        yield
        entries = {case: self._entry(item, case) for item, case in cases.items()}
        self._config.stash[ENTRIES] = entries
        wanted = self._wanted(entries)
        left_out = [item for item in items if cases[item] not in wanted]
        self._config.hook.pytest_deselected(items=left_out)
        items[:] = [item for item in items if cases[item] in wanted]
        wall_s: dict[str, float] = defaultdict(float)
        for item in items:
            _, group, cost = entries[cases[item]]
            wall_s[group] += cost.wall_s
            if cost is not UNRECORDED:
                _extend_timeout(item, TIMEOUT_FACTOR * cost.wall_s)
        items.sort(key=lambda item: -wall_s[entries[cases[item]].group])

    def _entry(self, item: pytest.Item, case: Case) -> Entry:
        marks, cost = {mark.name for mark in item.iter_markers()}, self._recorded.get(case)
        tier = tier_of(marks, cost, is_listed=not self._gate.isdisjoint(names_of(case)))
        return Entry(tier, item.get_closest_marker("xdist_group").args[0], cost or UNRECORDED)

    def _wanted(self, entries: Mapping[Case, Entry]) -> set[Case]:
        is_explicit = names_tests(self._config) or self._config.getoption("markexpr")
        default = ["all"] if is_explicit else ["test", "integration"]
        asked = self._config.getoption("--tier") or default
        tiers = {tier for name in asked for tier in INCLUDES[name]}
        number, count = self._config.getoption("--shard")
        chosen = {case: entry for case, entry in entries.items() if entry.tier in tiers}
        return shards_of(chosen, count)[number - 1]


def _extend_timeout(item: pytest.Item, seconds: float) -> None:
    """Give a case at least this much time, unless it has no timeout."""
    mark = item.get_closest_marker("timeout")
    limit_s = mark.args[0] if mark else get_env_settings(item.config).timeout
    if limit_s and limit_s < seconds:
        item.add_marker(pytest.mark.timeout(seconds), append=False)
