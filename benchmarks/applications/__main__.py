"""Measures how many faults the default hunt of a real application injects per CPU minute.

    python -m benchmarks.applications --before fd9ee7b2
    python -m benchmarks.applications celery django --cpu-seconds 300

Each hunt runs for a fixed CPU time, which includes the start of labrys and all its processes. A
fault counts if it took effect within that time. A short test before each hunt downloads the
programs and fills the caches of labrys, and is not counted. The compose stack needs Docker, and
`make tools` builds its base image without a registry.

The shop is the service that `labrys new shop --app` writes, without its bug. A pair is a kind of
fault and a role on which it has taken effect. The table gives the CPU time until the last new pair.

The share of the final phase covers everything from the heal to the end of a seed's simulation. It
is sampled ten times a second, from the seed's `run.log`.
"""

import json
import os
import re
import subprocess
import sys
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, chdir, suppress
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import IO, Any, Final, NamedTuple

from benchmarks._measuring import page
from benchmarks._measuring.command_line import first_seeds, run_main
from benchmarks._measuring.results import described, verdicts
from benchmarks._measuring.rig import Labrys
from benchmarks._measuring.running import json_lines
from benchmarks.applications._command_line import BOOKING, PROGRAMS, installed, parsed

from labrys.control.base.node_names import role_of

_APPLICATIONS: Final = {
    "shop": {"system": "./shop.py"},
    "celery": {"system": str(PROGRAMS / "celery_jobs.py")},
    "django": {"system": str(PROGRAMS / "django_accounts.py")},
    "compose": {"system": str(BOOKING / "shop.py"), "compose": str(BOOKING / "compose.yaml")},
}
_STEPS: Final = re.compile(r"^ *[\d.]+  (heal:|control run:|simulated)", re.MULTILINE)
_WARM_UP: Final = {"time_limit": 1, "rate": 20, "seed": 1, "native": True}
_HEADING: Final = page.heading(
    "Application",
    "First seed",
    "Faults per CPU minute",
    "Pairs",
    "CPU seconds until the last new pair",
    "Seeds",
    "Share of the final phase",
)


class Measured(NamedTuple):
    """What one hunt has injected."""

    per_minute: float
    first_hits_s: dict[tuple[str, str], float]
    """By kind of fault and role: the CPU time until it first took effect."""
    seeds: str = ""
    """How many seeds had each verdict."""
    final_share: float = 0.0

    def row(self, name: str, seed: int) -> str:
        """Return its row of the manual's table."""
        last_s = max(self.first_hits_s.values(), default=0)
        figures = f"{self.per_minute:.0f}", len(self.first_hits_s), f"{last_s:.0f}"
        return page.row(f"`{name}`", seed, *figures, self.seeds, f"{self.final_share:.0%}")


class Ledgers:
    """The faults of a hunt. It removes the runs that pass, so their ledgers are kept open."""

    def __init__(self, runs_dir: Path, files: ExitStack) -> None:
        self._runs_dir = runs_dir
        self._files = files
        self._open: dict[Path, IO[str]] = {}

    def look(self) -> None:
        """Open the new ledgers. If a run has begun again, its earlier attempt no longer counts."""
        with suppress(FileNotFoundError):  # a run has just ended
            for path in self._runs_dir.glob("*/[0-9]*/faults.jsonl"):
                known = self._open.get(path)
                if known is None or not os.path.samestat(os.fstat(known.fileno()), path.stat()):
                    self._open[path] = self._files.enter_context(path.open())

    def effective(self) -> Counter[str]:
        """Return how many faults of each kind have taken effect."""
        return Counter(fault["kind"] for fault in self._effective_faults())

    def pairs(self) -> set[tuple[str, str]]:
        """Return each kind of fault with each role on which it has taken effect."""
        faults = self._effective_faults()
        return {(fault["kind"], role_of(node)) for fault in faults for node in fault["targets"]}

    def _effective_faults(self) -> Iterator[dict[str, Any]]:
        for file in self._open.values():
            file.seek(0)
            yield from {
                one["id"]: one for one in json_lines(file.read()) if one.get("bit")
            }.values()


def is_in_final_phase(runs_dir: Path) -> bool:
    """Whether the seed that is running has begun its heal, and its simulation has not ended."""
    with suppress(FileNotFoundError):  # a run has just ended
        for path in runs_dir.glob("*/[0-9]*/run.log"):
            steps = _STEPS.findall(path.read_text())
            if steps and steps[-1] != "simulated":
                return True
    return False


def measure(rig: Labrys, name: str, seed: int, budget_s: float) -> Measured:
    """Hunt one application, and print and return the result."""
    words = [f"--{flag}={value}" for flag, value in _APPLICATIONS[name].items()]
    words += ["--seeds=100000", *(["--system-option=idempotent=true"] * (name == "compose"))]
    with TemporaryDirectory(prefix="applications-") as folder, ExitStack() as files:
        ledgers, faults = Ledgers(Path(folder), files), Counter[str]()
        final_s = sampled_s = 0.0
        first_hits_s: dict[tuple[str, str], float] = {}

        def count(cpu_s: float) -> None:
            nonlocal faults, final_s, sampled_s
            final_s += (cpu_s - sampled_s) * is_in_final_phase(Path(folder))
            sampled_s = cpu_s
            ledgers.look()
            faults = ledgers.effective()
            first_hits_s.update(dict.fromkeys(ledgers.pairs() - first_hits_s.keys(), cpu_s))

        hunt = rig.hunt(words, seed, budget_s, Path(folder), is_endless=True, watch=count)
    rate = faults.total() / hunt.cpu_s * 60
    print(
        f"{name:<12}{rig.name:<10}{seed:5}{hunt.cpu_s:7.0f}{faults.total():8}{rate:12.1f}"
        f"{final_s / hunt.cpu_s:13.0%}{len(first_hits_s):7}"
        f"{max(first_hits_s.values(), default=0):8.0f}  {verdicts(hunt.runs)}; "
        f"{json.dumps(dict(faults.most_common()))}"
    )
    for run in hunt.runs:
        if run.verdict != "valid":
            print(f"  {described(run)}: {run.why}")
    return Measured(rate, first_hits_s, verdicts(hunt.runs), final_s / hunt.cpu_s)


def comparison(before: Sequence[Measured], now: Sequence[Measured]) -> str:
    """Compare the rates of faults, and the times until the pairs that both versions have hit."""
    times = sum(one.per_minute for one in now) / sum(one.per_minute for one in before)
    before_s = now_s = 0.0
    for old, new in zip(before, now, strict=True):
        common = old.first_hits_s.keys() & new.first_hits_s.keys()
        before_s += max((old.first_hits_s[pair] for pair in common), default=0)
        now_s += max((new.first_hits_s[pair] for pair in common), default=0)
    return (
        f"{times:.1f} times as many faults; the pairs that both hit took "
        f"{now_s:.0f} CPU s instead of {before_s:.0f}"
    )


def _write_shop() -> None:
    """Write the shop into the current folder, and delete the line that is marked as its bug."""
    command = [sys.executable, "-m", "labrys", "new", "shop", "--app"]
    subprocess.run(command, check=True, capture_output=True)
    service = Path("shop_service.py")
    service.write_text(re.sub(r".*# BUG: .*\n", "", service.read_text()))


def _warm_up(rig: Labrys, name: str) -> None:
    if (run := rig.test(_APPLICATIONS[name] | _WARM_UP)).verdict == "error":
        sys.exit(f"{name} does not run with labrys {rig.name}: {run.why}")


def main(arguments: Sequence[str]) -> int:
    """Print a line for each hunt, and how today's labrys compares."""
    options = parsed(arguments, "benchmarks.applications", __doc__, _APPLICATIONS, 120)
    seeds, table = first_seeds(options), [_HEADING]
    with installed(options) as compared, TemporaryDirectory(prefix="shop-") as shop, chdir(shop):
        _write_shop()
        print(
            "application labrys     from  CPU s  faults  per minute  final phase  pairs  last s  "
            "seeds; faults by kind"
        )
        for name in options.names:
            hunts = []
            for rig in compared:
                _warm_up(rig, name)
                hunts.append([measure(rig, name, seed, options.cpu_seconds) for seed in seeds])
            table += (one.row(name, seed) for seed, one in zip(seeds, hunts[-1], strict=True))
            if options.before and any(one.per_minute for one in hunts[0]):
                print(f"{name}, beside {options.before}: {comparison(*hunts)}")
    if options.write:
        page.write("Hunts of real applications", table, "benchmarks.applications", arguments)
    return 0


if __name__ == "__main__":
    run_main(main)
