"""Measures regression tests, headlines and nightly suites. The exit code is 1 if a goal is missed.

python -m benchmarks.nights find       # hunt and shrink the bugs of bugs.yaml, and judge headlines
python -m benchmarks.nights edit       # run those regression tests after edits and fixes
python -m benchmarks.nights table      # both, for both sets of bugs; `--write` stores the table
python -m benchmarks.nights real       # replay their findings in netns; `--write` stores the table
python -m benchmarks.nights month      # thirty nights of one project with the generated CI job
python -m benchmarks.nights correct    # a suite of short tests of correct systems
"""

import argparse
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from benchmarks._measuring import page
from benchmarks._measuring.command_line import positive, run_main
from benchmarks.nights import _correct, _month, _real_processes, _regressions
from benchmarks.nights._projects import catalogue

_TESTS: Final = Path("runs/nights")
_SECTIONS: Final = {"table": "Regression tests", "real": "Findings on real processes"}


def main(arguments: Sequence[str]) -> int:
    """Run one part of the benchmark, and return the exit code."""
    known = catalogue()
    parser = argparse.ArgumentParser(
        prog="python -m benchmarks.nights",
        description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("part", choices=("find", "edit", "table", "real", "month", "correct"))
    names = [bug.name for bug in known.bugs]
    parser.add_argument("--bug", action="append", choices=names, metavar="NAME", help="only this")
    parser.add_argument("--aside", action="store_true", help="the bugs that were set aside")
    parser.add_argument("--seed", type=int, default=1, help="the first seed (default: 1)")
    parser.add_argument(
        "--tests",
        type=Path,
        metavar="DIR",
        help=f"the folder of the regression tests (default: {_TESTS})",
    )
    parser.add_argument(
        "--seconds", type=positive, default=10, help="for the runs of a night (default: 10)"
    )
    parser.add_argument(
        "--runs", type=positive, default=1000, help="of correct systems (default: %(default)s)"
    )
    page.add_write_option(parser)
    options = parser.parse_args(arguments)
    if options.part in _SECTIONS:
        if options.bug or options.aside or options.tests:
            parser.error(
                f"`{options.part}` makes new tests for all bugs; "
                "use `find` and `edit` with --bug, --aside or --tests"
            )
        if options.part == "table":
            table, is_met = _regressions.table(known, options.seed)
        else:
            table, is_met = _real_processes.table(known, options.seed), True
        print(*table, sep="\n")
        if options.write:
            page.write(_SECTIONS[options.part], table, "benchmarks.nights", arguments)
        return 0 if is_met else 1
    if options.write:
        parser.error("--write stores the result of `table` or `real`")
    wanted = options.bug or [bug.name for bug in known.bugs if bug.is_aside == options.aside]
    bugs = [bug for bug in known.bugs if bug.name in wanted]
    tests = options.tests or _TESTS
    if options.part == "find":
        agreeing = _regressions.find(known, bugs, tests, options.seed)
        is_met = agreeing >= _regressions.HEADLINES * len(bugs)
    elif options.part == "edit":
        is_met = _regressions.edit(known, bugs, tests).meets_goals
    elif options.part == "month":
        is_met = _month.play(options.seconds)
    else:
        is_met = _correct.run(options.runs, options.seed)
    return 0 if is_met else 1


if __name__ == "__main__":
    run_main(main)
