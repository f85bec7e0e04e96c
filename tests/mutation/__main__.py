"""Prints how many impossible runs each workload convicts, for each lie, as a Markdown table."""

import argparse
import sys

from tests.mutation.lies import LIES
from tests.mutation.promises import PROMISES
from tests.mutation.runs import Run
from tests.mutation.score import measure


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.mutation", description=__doc__)
    parser.add_argument("workloads", nargs="*", metavar="WORKLOAD", help=", ".join(PROMISES))
    parser.add_argument("--seeds", type=int, nargs="+", default=[1, 2, 3, 4], help="even: faults")
    parser.add_argument("--per-lie", type=int, default=6, help="mutants for each lie and seed")
    parser.add_argument("--long", action="store_true", help="judge the runs as long histories")
    arguments = parser.parse_args()
    Run.is_long = arguments.long
    if unknown := [name for name in arguments.workloads if name not in PROMISES]:
        parser.error(f"there is no workload {unknown[0]}")
    print(_row("workload", *LIES, "all"), _row(*["---"] * (len(LIES) + 2)), sep="\n")
    scores = {}
    for name in arguments.workloads or PROMISES:
        score = scores[name] = measure(PROMISES[name], arguments.seeds, arguments.per_lie)
        cells = [_cell(score.convicted[lie], score.kept[lie]) for lie in LIES]
        print(_row(name, *cells, _cell(score.convicted.total(), score.kept.total())), flush=True)
    every = scores.values()
    print(
        f"\nConvicted {sum(one.convicted.total() for one in every)} of "
        f"{sum(one.kept.total() for one in every)} impossible runs. The oracle accepted "
        f"{sum(one.possible for one in every)} other mutants, and left "
        f"{sum(one.undecided for one in every)} undecided."
    )
    for name, score in scores.items():
        for problem in score.problems:
            print(f"{name}: {problem}")
    return int(any(score.problems for score in every))


def _cell(convicted: int, kept: int) -> str:
    text = f"{convicted}/{kept}" if kept else ""
    return f"**{text}**" if convicted < kept else text


def _row(*cells: str) -> str:
    return f"| {' | '.join(cells)} |"


if __name__ == "__main__":
    sys.exit(main())
