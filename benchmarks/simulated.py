"""Whether simulated programs repeat exactly, and whether their known flaws are found there.

    python -m benchmarks.simulated pairs etcd --seeds 100
    python -m benchmarks.simulated flaws --only etcd

`pairs` runs each seed of a hunt twice, and compares histories, faults and the digests of all system
calls. `flaws` takes each pair of `suites/simulated.yaml`: it hunts the flaw, shrinks the finding,
replays what is left, and runs the control with the same seed. Both fail unless all is as expected.
"""

import argparse
import json
import os
import subprocess
import sys
from collections import Counter
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

import yaml
from benchmarks.native import open_counter

from labrys.control.cli.spec_options import key_values
from labrys.control.errors import UsageError
from labrys.control.experiments.replay.replay import difference_between
from labrys.control.hunt.swarm import vary
from labrys.control.hunt.trial import MOVES_MAX
from labrys.control.report.terminal.text import reason
from labrys.control.run.lifecycle import run_test
from labrys.control.run.options import RunOptions
from labrys.control.store.files.digests import read_digests
from labrys.control.suite.every_workload import trial_of_any

_SUITE: Final = Path(__file__).parent.parent / "suites" / "simulated.yaml"
_SEEDS_FOR_A_FLAW: Final = 10


def _pairs(options: argparse.Namespace) -> bool:
    fields = {"env": "sim", "system": options.system, "seed": options.seed}
    fields["system_options"] = key_values(options.system_option, "--system-option", "fsync=false")
    given = {"compose": options.compose, "services": options.services}
    fields |= {name: value for name, value in given.items() if value}
    if options.time_limit is not None:
        fields["time_limit"] = options.time_limit
    trial = trial_of_any(fields, partial(vary, asked_for=frozenset(fields)))
    seen: Counter[str] = Counter()
    counter = open_counter()
    for seed in range(options.seed, options.seed + options.seeds):
        with TemporaryDirectory(prefix="labrys-pair-") as folder:
            how = RunOptions(draw=False, moves=MOVES_MAX)
            first, second = (run_test(trial.spec_of(seed), Path(folder), how) for _ in range(2))
            lives, difference = (
                read_digests(first.run.path),
                difference_between(first.run, second.run),
            )
        verdict = first.results.verdict_or_error.value
        seen.update({"equal": difference is None, verdict: 1, "lives": len(lives)})
        seen["calls"] += sum(life.marks[-1].calls for life in lives if life.marks)
        if difference or verdict != "valid":
            why = difference or reason(first.results)
            print(f"seed {seed}  {verdict}  {why}\n  {first.results.rerun}", flush=True)
    cpu_s = int.from_bytes(os.read(counter, 8), sys.byteorder) / 1e9
    counts = ", ".join(f"{count} {what}" for what, count in sorted(seen.items()))
    print(f"{options.seeds} pairs: {counts}; {cpu_s / options.seeds / 2:.1f} CPU s a run")
    return seen["equal"] == options.seeds


def _flaws(options: argparse.Namespace) -> bool:
    suite = yaml.safe_load(_SUITE.read_text())
    tests = {cell["name"]: suite["test"] | cell for cell in suite["include"]}
    names = [name.removesuffix("-invalid") for name in tests if name.endswith("-invalid")]
    print("flaw                   seed  operations  shrunk  replay     control")
    outcomes = []
    for name in (name for name in names if name.startswith(tuple(options.only))):
        with TemporaryDirectory(prefix="labrys-flaw-") as folder:
            for kind in ("invalid", "valid"):
                spec = {k: v for k, v in tests[f"{name}-{kind}"].items() if k != "expect"}
                Path(folder, f"{kind}.yaml").write_text(json.dumps(spec))
            is_expected, line = _flaw(Path(folder), options.shrink_s)
        print(f"{name:23}{line}", flush=True)
        outcomes.append(is_expected)
    return all(outcomes)


def _flaw(folder: Path, shrink_s: float) -> tuple[bool, str]:
    def labrys(*words: Any) -> str:
        command = [sys.executable, "-m", "labrys", *map(str, words)]
        return subprocess.run(command, cwd=folder, capture_output=True, text=True).stdout

    def operations() -> int:
        return (folder / "runs/latest/history.jsonl").read_text().count('"type":"invoke"')

    limits = ("--seed", 1, "--seeds", _SEEDS_FOR_A_FLAW, "--jobs", 1)
    hunted = map(json.loads, labrys("hunt", "invalid.yaml", "--json", *limits).splitlines())
    found = next((each for each in hunted if each.get("verdict") == "invalid"), None)
    if found is None:
        return False, f"not found in {_SEEDS_FOR_A_FLAW} seeds"
    before = operations()
    labrys("shrink", "latest", "--time", shrink_s, "--jobs", 1)
    after = operations()
    is_same = found["is_repeatable"] is not False and "identical to" in labrys("replay", "latest")
    control = json.loads(labrys("test", "valid.yaml", "--json", "--seed", found["seed"]))
    verdict = control["results"]["verdict"]
    line = f"{found['seed']:4}{before:12}{after:8}"
    line += f"  {'identical' if is_same else 'differs':11}{verdict}"
    return after < before and is_same and verdict == "valid", line


def main() -> int:
    """Run one of the two, and return 1 if something is not as expected."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    commands = parser.add_subparsers(required=True)
    pairs = commands.add_parser("pairs")
    pairs.add_argument("system", help="a name or a file")
    pairs.add_argument("--system-option", action="append", default=[], metavar="NAME=VALUE")
    pairs.add_argument("--compose", action="append", metavar="FILE")
    pairs.add_argument("--services", nargs="+")
    pairs.add_argument("--seeds", type=int, default=20)
    pairs.add_argument("--seed", type=int, default=1, help="the first one")
    pairs.add_argument("--time-limit", type=float, help="default: as the hunt draws it")
    pairs.set_defaults(run=_pairs)
    flaws = commands.add_parser("flaws")
    flaws.add_argument("--only", nargs="+", default=[""], help="the beginnings of names")
    flaws.add_argument("--shrink-s", type=float, default=120)
    flaws.set_defaults(run=_flaws)
    options = parser.parse_args()
    try:
        return 0 if options.run(options) else 1
    except UsageError as error:
        parser.error(str(error))


if __name__ == "__main__":
    sys.exit(main())
