"""The seeded bugs: how many seeds of a hunt each needs, who sees it, and what a run shrinks to.

    python -m benchmarks.bugs                              # what is not measured yet, and the table
    python -m benchmarks.bugs --only stale-read,lose-tail  # these, again
    python -m benchmarks.bugs --time 3600 --seeds 20       # an hour of it, first the easy part
    python -m benchmarks.bugs --hunts 0                    # only the table

Each hunt is `labrys hunt --bug NAME --seeds 200` from another first seed, and the first finding of
each bug is shrunk. The results are saved in bugs.json after every hunt, so you can stop the command
and continue later. A hunt that found nothing is continued if you ask for more seeds. Delete
bugs.json to measure everything again. The table is written to docs/bugs.md.
"""

import argparse
import itertools
import json
import math
import statistics
import sys
import time
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from benchmarks._measuring.page import commit
from benchmarks._measuring.rig import Labrys

from labrys.node.bugs import BUGS, SUBJECTS

_Measured = dict[str, list[dict[str, Any]]]
"""By bug: its hunts in their order."""

PLACE = Path(__file__).parent
RESULTS = PLACE / "bugs.json"
TABLE = PLACE.parent / "docs" / "bugs.md"
SEEDS = 200
SHRINK_S = 120.0
HUNTS = 5
BETWEEN = 10_000
"""Between the first seeds of two hunts."""
FLAGS = {
    "trust-page-cache": ("--faults", "disk:lost-flush,power", "--fault-interval", "0.6"),
}
"""Of the bugs that a hunt without flags hardly ever meets."""
_FLAGS = ",\n".join(f"`{name}` needs `{' '.join(flags)}`" for name, flags in FLAGS.items())
_INTRODUCTION = f"""\
# The seeded bugs

`labrys-node --bug NAME` runs the built-in store with a deliberate bug. `labrys test` and
`labrys hunt` take the same flag. Each bug is a small override of one part of the node, in
`node/bugs/`. Most of them have occurred in real systems.

[Benchmarks](benchmarks.md#seeded-bugs) reports how many of these bugs a hunt
finds. The table below shows how hard each bug is to find with `labrys hunt --bug NAME`, where the
seed chooses the workload, nodes, faults, timing, load and sizes. No other flags are used, except
that {_FLAGS}.
"""
_COLUMNS = """\

- *Seeds*: the number of seeds until a run was invalid. *Over N* means that none of N seeds found
  the bug. For several hunts from different first seeds, this is the median, followed by the range.
- *CPU s*: the CPU time of a hunt in seconds, until it printed its finding. It was measured
  on two busy virtual cores.
- *Seen by*: the checker that reported the bug. For `raft`, the violated invariant follows.
- *Shrunk to*: the faults and client operations that remain after `labrys shrink`. The number in
  parentheses counts the operations on the failing key.
"""


def main() -> None:
    """Measure what is asked for and write the table."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--only", help="bugs, separated by commas: measure them again")
    parser.add_argument("--hunts", type=int, default=HUNTS, help=f"for each bug ({HUNTS})")
    parser.add_argument("--seeds", type=int, default=SEEDS, help=f"for each hunt ({SEEDS})")
    parser.add_argument("--runs-dir", type=Path, default=Path("runs"))
    parser.add_argument("--jobs", type=int, default=1, help="processes of a hunt")
    parser.add_argument(
        "--shrink-s",
        type=float,
        default=SHRINK_S,
        help=f"CPU seconds for shrinking; 0: none ({SHRINK_S:g})",
    )
    parser.add_argument("--time", type=float, help="seconds after which nothing new is begun")
    options = parser.parse_args()
    wanted = options.only.split(",") if options.only else list(BUGS)
    unknown = [name for name in wanted if name not in BUGS]
    if unknown:
        parser.error(f"no such bug: {', '.join(unknown)}")
    measured = read_results()
    if options.only:
        measured = {name: hunts for name, hunts in measured.items() if name not in wanted}
    end_s = math.inf if options.time is None else time.monotonic() + options.time
    every = itertools.product(range(options.hunts), wanted)
    for number, name in itertools.takewhile(lambda _: time.monotonic() < end_s, every):
        so_far = measured.setdefault(name, [])
        if _continue(name, so_far, 1 + number * BETWEEN, options):
            keep(measured)
            print(f"{name}: {so_far[-1]}", flush=True)
    for name in wanted if options.hunts and options.shrink_s > 0 else ():
        found = next((each for each in measured.get(name, ()) if each["needed"]), None)
        if found is not None and "shrunk" not in found and time.monotonic() < end_s:
            seed = found["first"] + found["needed"] - 1
            _, run = hunt(name, seed, 1, options.runs_dir, options.jobs, wants_cause=True)
            found["shrunk"] = shrink(run, options.shrink_s) if run else None
            found["shrink_s"] = options.shrink_s
            keep(measured)
            print(f"{name}: {found['shrunk']}", flush=True)
    TABLE.write_text("\n".join(page(measured)))


def _continue(
    name: str, so_far: list[dict[str, Any]], first: int, options: argparse.Namespace
) -> bool:
    """Hunt for a bug from a seed on, behind the seeds that this hunt has tried already.

    Returns whether there was anything left to do.
    """
    before = next((each for each in so_far if each["first"] == first), None)
    tried = before["seeds"] if before else 0
    if tried >= options.seeds or (before and before["needed"]):
        return False
    place = (options.seeds - tried, options.runs_dir, options.jobs)
    done = hunt(name, first + tried, *place)[0] | {"first": first, "seeds": options.seeds}
    done["commit"] = commit()
    if before:
        done |= {field: before[field] + done[field] for field in ("cpu_s", "errors")}
        so_far.remove(before)
    if done["needed"]:
        done["needed"] += tried
    so_far.append(done)
    return True


def read_results(path: Path = RESULTS) -> _Measured:
    """What was measured before, by bug: its hunts in their order."""
    found = json.loads(path.read_text()) if path.exists() else {}
    return {name: hunts for name, hunts in found.items() if name in BUGS}


def keep(measured: Mapping[str, Sequence[Mapping[str, Any]]], path: Path = RESULTS) -> None:
    """Note what was measured so far."""
    path.write_text(json.dumps(measured, indent=1) + "\n")


def hunt(
    name: str, first: int, seeds: int, runs_dir: Path, jobs: int, *, wants_cause: bool = False
) -> tuple[dict[str, Any], Path | None]:
    """Hunt for a bug from a seed on: what there is to know of it, and the run that was found.

    A run that ends as an error says nothing of the bug, and the hunt goes on behind it.
    """
    seed, errors, cpu_s, run = first, 0, 0.0, None
    facts: dict[str, Any] = {"first": first, "seeds": seeds, "needed": None, "seen_by": []}
    while seed < first + seeds:
        words = ["--bug", name, *FLAGS.get(name, ()), "--jobs", str(jobs)]
        words += ["--seeds", str(first + seeds - seed)]
        done = Labrys().hunt(
            words, seed, math.inf, runs_dir, is_endless=False, wants_cause=wants_cause
        )
        cpu_s += done.cpu_s
        if found := next((each for each in done.runs if each.verdict == "invalid"), None):
            assert found.path is not None, "a hunt stores its findings"
            run = found.path
            facts |= {"needed": found.seed - first + 1, "seen_by": seen_by(run)}
            break
        failed = [each for each in done.runs if each.verdict == "error"]
        if failed and failed[0].path is None:
            sys.exit(f"labrys hunt {' '.join(words)}: {failed[0].why}")
        errors += len(failed)
        seed = max((each.seed for each in failed), default=first + seeds) + 1
    return facts | {"errors": errors, "cpu_s": round(cpu_s)}, run


def shrink(run: Path, cpu_s: float) -> dict[str, Any] | None:
    """What a run shrinks to within that CPU time; None if it does not fail so again."""
    with TemporaryDirectory(prefix="bugs-") as folder:
        size = Labrys().shrink(run, cpu_s, Path(folder))
    if math.isinf(size.faults):
        return None
    return {"faults": size.faults, "operations": size.operations, "on_key": size.on_key}


def seen_by(run: Path) -> list[str]:
    """Which checks called a run invalid, with the promises of Raft by name."""
    results = json.loads((run / "results.json").read_text())
    seen = []
    for checker, result in results["checkers"].items():
        if result["verdict"] != "invalid":
            continue
        told = [
            finding["data"].get("promise", finding["data"].get("anomaly"))
            for finding in result["findings"]
        ]
        seen += [f"raft ({told[0]})"] if checker == "raft" and told else [checker]
    return seen


def page(measured: Mapping[str, Sequence[Mapping[str, Any]]]) -> Iterator[str]:
    """The lines of docs/bugs.md."""
    yield _INTRODUCTION
    yield from _method(measured)
    yield _COLUMNS
    sizes = [size for hunts in measured.values() if (size := _size(hunts)) is not None]
    if sizes:
        faults = statistics.median_high(size["faults"] for size in sizes)
        on_key = [s["operations"] if s["on_key"] is None else s["on_key"] for s in sizes]
        yield (
            f"The median of the {len(sizes)} shrunk runs has {_of(faults, 'fault')} and "
            f"{_of(statistics.median_high(on_key), 'operation')}.\nIf a finding is about one key, "
            "only the operations on that key are counted."
        )
    yield ""
    yield "| subject | bug | what it does | seeds | CPU s | seen by | shrunk to |"
    yield "| --- | --- | --- | --- | --- | --- | --- |"
    for subject, bugs in SUBJECTS.items():
        for name, bug in bugs.items():
            hunts = measured.get(name, ())
            yield (
                f"| {subject} | `{name}` | {bug.description} | {_seeds(hunts)} | {_cost(hunts)} "
                f"| {_seers(hunts)} | {_shrunk(hunts)} |"
            )
    yield "\n## How each bug works\n"
    for subject, bugs in SUBJECTS.items():
        yield f"### {subject[0].upper()}{subject[1:]}\n"
        for name, bug in bugs.items():
            yield f"- **`{name}`** {bug.mechanism} *Seen in:* {bug.seen_in.rstrip('.')}."
            yield f"  *Should be detected by:* {bug.seen_by}."
        yield ""


def _method(measured: Mapping[str, Sequence[Mapping[str, Any]]]) -> Iterator[str]:
    """Yield the lines that give the command, its limits and the commits that were measured."""
    counts = {len(hunts) for hunts in measured.values()} or {0}
    every = [each for hunts in measured.values() for each in hunts]
    seeds = max((each["seeds"] for each in every), default=SEEDS)
    shrink_s = max((each.get("shrink_s", 0) for each in every), default=0)
    some = "" if len(counts) == 1 else "up to "
    yield (
        f"`python -m benchmarks.bugs --hunts {max(counts)} --seeds {seeds} --shrink-s {shrink_s:g}`"
        f" measures the figures and writes this page.\nIt runs {some}{_of(max(counts), 'hunt')} of "
        f"at most {seeds} seeds for each bug, and shrinks the first finding for up to "
        f"{shrink_s:g} CPU seconds.\n"
    )
    commits = ", ".join(dict.fromkeys(f"`{each['commit']}`" for each in every))
    yield "| Measurement | Commit of labrys |"
    yield "| --- | --- |"
    yield f"| The table below | {commits} |"


def _needed(hunts: Sequence[Mapping[str, Any]]) -> list[int]:
    """Return how many seeds each hunt needed, in order; more than SEEDS: it found nothing."""
    return sorted(
        SEEDS + each["seeds"] if each["needed"] is None else each["needed"] for each in hunts
    )


def _cost(hunts: Sequence[Mapping[str, Any]]) -> str:
    taken = [each["cpu_s"] for each in hunts]
    return str(statistics.median_high(taken)) if taken else ""


def _median(hunts: Sequence[Mapping[str, Any]]) -> int:
    return statistics.median_high(_needed(hunts))


def _seeds(hunts: Sequence[Mapping[str, Any]]) -> str:
    if not hunts:
        return "not measured"
    if len(hunts) == 1:
        return _count(_median(hunts))
    least, most = _needed(hunts)[0], _needed(hunts)[-1]
    return f"{_count(_median(hunts))} ({_count(least)} to {_count(most)})"


def _count(needed: int) -> str:
    return str(needed) if needed <= SEEDS else f"over {needed - SEEDS}"


def _seers(hunts: Sequence[Mapping[str, Any]]) -> str:
    seers = Counter(each["seen_by"][0] for each in hunts if each["seen_by"])
    return ", ".join(name for name, _ in seers.most_common(2))


def _size(hunts: Sequence[Mapping[str, Any]]) -> Mapping[str, Any] | None:
    return next((each["shrunk"] for each in hunts if each.get("shrunk")), None)


def _shrunk(hunts: Sequence[Mapping[str, Any]]) -> str:
    size = _size(hunts)
    if size is None:
        return ""
    on_key = "" if size["on_key"] is None else f" ({size['on_key']})"
    return f"{_of(size['faults'], 'fault')}, {_of(size['operations'], 'operation')}{on_key}"


def _of(count: int, word: str) -> str:
    return f"{count} {word}{'' if count == 1 else 's'}"


if __name__ == "__main__":
    main()
