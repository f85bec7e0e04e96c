"""How long the default hunt needs for seeded bugs on real nodes, in wall time from the command.

    python -m benchmarks.real_hunts                                # 27 bugs in Docker, 300 s each
    python -m benchmarks.real_hunts --before d7d00be3              # side by side with a commit
    python -m benchmarks.real_hunts --aside                        # the other 26 bugs
    python -m benchmarks.real_hunts --store raft --budget 120      # a store of the yardstick
    python -m benchmarks.real_hunts --store raft --status          # and with its Raft status
    python -m benchmarks.real_hunts --env netns --budget 90        # quicker, to compare designs
    python -m benchmarks.real_hunts --without gates --examine      # also with pivots; with causes
    python -m benchmarks.real_hunts --write                        # both halves; replaces the table

raftkv's bugs are those that a known script shows to clients. Every second one may guide changes to
the hunt, and the others are kept aside. Each bug has its own first seed, so that no lucky or
unlucky seed counts 27 times. The versions take turns, and so meet the same load.

The time between seeds runs from the last operation of one to the first of the next. So it has the
tear-down, the check and the set-up, but not what a hunt does beside a running seed.
"""

import argparse
import json
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from itertools import pairwise
from pathlib import Path
from signal import SIGINT
from typing import NamedTuple

from benchmarks._measuring import page
from benchmarks._measuring.rig import Labrys, rigs
from benchmarks.yardstick._stores import RAFTKV, Bug, bugs_of, stores, system, without_script

_LAP = 100
_WITH_STATUS = "with_status.py"
_POLL_S = 0.2
_ENDS_WITHIN_S = 180.0


class Hunted(NamedTuple):
    """One hunt."""

    bug: str
    rig: str
    found_s: float | None
    """When its finding had been checked."""
    why: str
    has_cause: bool
    has_test: bool
    between_s: Sequence[float] = ()


class _Histories:
    """When the history of each run of a hunt began to grow, and when it stopped."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._spans_s: dict[Path, tuple[float, float]] = {}

    def look(self) -> None:
        for file in self._folder.glob("*/2*/history.jsonl"):
            with suppress(OSError):  # The hunt has just removed it.
                if (facts := file.stat()).st_size:
                    began_s, _ = self._spans_s.get(file, (facts.st_mtime, 0))
                    self._spans_s[file] = began_s, facts.st_mtime

    def between_s(self) -> list[float]:
        spans_s = sorted(self._spans_s.values())
        return [began_s - ended_s for (_, ended_s), (began_s, _) in pairwise(spans_s)]


def bugs(store: str, *, aside: bool) -> list[Bug]:
    """Return the bugs that may guide changes, or the others."""
    if store != RAFTKV:
        return [bug for bug in bugs_of(store) if (bug.group != "tuned") == aside]
    unseen = without_script()
    return [bug for bug in bugs_of(store) if bug.name not in unseen][aside::2]


def first_seed(bug: Bug, offset: int) -> int:
    """Return the start of a lap that no other bug of the store has."""
    all_bugs = bugs_of(bug.store)
    return (offset * len(all_bugs) + all_bugs.index(bug) + 1) * _LAP + 1


def hunt(rig: Labrys, bug: Bug, options: argparse.Namespace) -> Hunted:
    """Hunt for a bug until a run is invalid, or the budget is used up."""
    with tempfile.TemporaryDirectory(prefix="real-hunts-") as temporary:
        folder = (options.keep / rig.name / bug.name) if options.keep else Path(temporary)
        folder.mkdir(parents=True, exist_ok=True)
        file = system(bug.store)
        file = str(Path(file).with_name(_WITH_STATUS)) if options.status else file
        words = ["--env", options.env, "--system", file, "--runs-dir", str(folder)]
        words += ["--bug", bug.name, "--no-invariants"] if bug.store == RAFTKV else bug.flags
        words += ["--seed", str(first_seed(bug, options.offset))]
        command = rig._command("hunt", *words, "--time-budget", f"{options.budget}s")
        with (folder / "out").open("w") as out, (folder / "err").open("w") as err:
            began_s, found_s, histories = time.monotonic(), None, _Histories(folder)
            process = subprocess.Popen(command, stdout=out, stderr=err, start_new_session=True)
            while (taken_s := time.monotonic() - began_s) < options.budget:
                has_ended = process.poll() is not None
                histories.look()
                if _invalid_run(folder):
                    found_s = taken_s
                if found_s or has_ended:
                    break
                time.sleep(_POLL_S)
            if not (found_s and options.examine):
                process.send_signal(SIGINT)
            try:
                process.wait(_ENDS_WITHIN_S)
            except subprocess.TimeoutExpired:
                process.kill()
        lines = map(json.loads, (folder / "out").read_text().splitlines())
        seeds = [line for line in lines if line.get("verdict") in ("invalid", "error")]
        last = seeds[-1] if seeds else {}
        why = f"seed {last['seed'] % _LAP}, {last['verdict']}: {last['why']}" if last else ""
        has_test = bool((last.get("test") or {}).get("path"))
        has_cause, between_s = bool(last.get("needs")), histories.between_s()
        return Hunted(bug.name, rig.name, found_s, why, has_cause, has_test, between_s)


def _invalid_run(folder: Path) -> bool:
    for file in folder.glob("*/2*/results.json"):
        try:
            if json.loads(file.read_text())["verdict"] == "invalid":
                return True
        except OSError:  # The hunt has just removed it.
            continue
    return False


def summary(hunts: Sequence[Hunted], *, is_examined: bool) -> list[str]:
    """Return a line for each version. Times are compared with the first version."""
    names = [*dict.fromkeys(each.rig for each in hunts)]
    found = {n: {h.bug: h.found_s for h in hunts if h.rig == n and h.found_s} for n in names}
    lines = []
    for name in names:
        own, times_s = [each for each in hunts if each.rig == name], found[name]
        line = f"{name}: {len(times_s)} of {len(own)} bugs"
        if times_s:
            quick = sum(each <= 120 for each in times_s.values())
            line += f", {quick} within 120 s, median {statistics.median(times_s.values()):.0f} s"
        if name != names[0] and (both := times_s.keys() & found[names[0]].keys()):
            ratio = sum(times_s[b] for b in both) / sum(found[names[0]][b] for b in both)
            line += f"; {ratio:.2f} of the time of {names[0]} for the {len(both)} that both find"
        if between_s := [each for one in own for each in one.between_s]:
            line += f"; {statistics.mean(between_s):.1f} s between seeds"
        if is_examined:
            tests, causes = sum(h.has_test for h in own), sum(h.has_cause for h in own)
            line += f"; {tests} with a test, {causes} with a cause"
        lines.append(line)
    return lines


def table(hunts: Sequence[Hunted], *, is_examined: bool) -> list[str]:
    """Return the manual's table, with a row for each half of raftkv's bugs."""
    examined = ["With a test", "With a cause"] * is_examined
    columns = "Found", "Within 120 s", "Median", *examined, "Missed"
    lines = [page.heading("Bugs", "Guided the tuning", *columns)]
    for name, tuning, aside in ("Those", "Yes", False), ("The other", "No", True):
        half = {bug.name for bug in bugs(RAFTKV, aside=aside)}
        own = [each for each in hunts if each.bug in half]
        times_s = [each.found_s for each in own if each.found_s]
        counts = [sum(h.has_test for h in own), sum(h.has_cause for h in own)] * is_examined
        lines.append(
            page.row(
                f"{name} {len(own)}",
                tuning,
                f"{len(times_s)} of {len(own)}",
                sum(each <= 120 for each in times_s),
                f"{page.middle(times_s)} s" if times_s else "",
                *counts,
                page.names(each.bug for each in own if not each.found_s),
            )
        )
    return lines


def main() -> None:
    """Hunt, and print a line for each hunt and for each version."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--env", default="docker")
    parser.add_argument("--store", default=RAFTKV, choices=[RAFTKV, *stores()])
    parser.add_argument("--status", action="store_true", help="use the status of --store raft")
    parser.add_argument("--budget", type=int, default=300, help="seconds for each hunt (300)")
    parser.add_argument("--aside", action="store_true", help="the bugs that are kept aside")
    parser.add_argument(
        "--only", type=lambda text: text.split(","), help="bugs, separated by commas"
    )
    parser.add_argument("--offset", type=int, default=0, help="use other first seeds")
    parser.add_argument("--before", help="a commit to compare with")
    parser.add_argument("--without", action="append", default=[], help="a part to turn off")
    parser.add_argument("--examine", action="store_true", help="wait for the cause and the test")
    parser.add_argument("--jobs", type=int, default=1, help="hunts at a time")
    parser.add_argument("--keep", type=Path, help="a folder for the runs and the output")
    page.add_write_option(parser)
    options = parser.parse_args()
    page.refuse_beside_write(parser, options, "aside", "only", "before", "without", "keep")
    if options.write and options.store != RAFTKV:
        parser.error(f"--write stores the table of {RAFTKV}; leave out --store")
    if options.status and options.store != "raft":
        parser.error("--status needs --store raft")
    known, names = {bug.name: bug for bug in bugs_of(options.store)}, options.only or []
    if unknown := [name for name in names if name not in known]:
        parser.error(f"no such bug: {', '.join(unknown)}")
    wanted = [known[name] for name in names] or bugs(options.store, aside=options.aside)
    if options.write:
        wanted += bugs(RAFTKV, aside=True)

    def printed(task: tuple[Labrys, Bug]) -> Hunted:
        done = hunt(*task, options)
        taken = "missed" if done.found_s is None else f"{done.found_s:.0f} s"
        more = " +cause" * done.has_cause + " +test" * done.has_test
        print(f"{done.bug:<26}{done.rig:<10}{taken:>7}{more}  {done.why[:100]}", flush=True)
        return done

    with tempfile.TemporaryDirectory(prefix="real-hunts-") as folder:
        compared = rigs(options.before, Path(folder), options.without)
        with ThreadPoolExecutor(options.jobs) as pool:
            hunts = [*pool.map(printed, [(rig, bug) for bug in wanted for rig in compared])]
    print(*summary(hunts, is_examined=options.examine), sep="\n")
    if options.write:
        lines = table(hunts, is_examined=options.examine)
        page.write("On real nodes", lines, "benchmarks.real_hunts", sys.argv[1:])


if __name__ == "__main__":
    main()
