"""How long it takes to read the same history as JSON lines and as EDN.

    python -m benchmarks.reading [OPERATIONS]     default: 200,000

CPU seconds, the best of three, measured by turns in one run: only the ratio is the same on all
machines. One operation in 50 fails with an error in prose, which the quick reader of EDN leaves to
the slow one.
"""

import random
import sys
import tempfile
import time
from pathlib import Path

import msgspec
from tests.checkers.generate import as_history, simulated

from labrys.checkers.formats.jepsen_edn import jepsen_lines
from labrys.checkers.formats.read import read_any
from labrys.checkers.history import encode_op
from labrys.checkers.op import Op, OpType
from labrys.control.judging.judge import no_collection

ERROR = ["timeout", "no answer from n3 after 5000 ms"]


def recorded(count: int) -> list[Op]:
    """Return the events of `count` operations on a register by ten clients."""
    rng = random.Random(7)
    ops = as_history(simulated(rng, count, 10, values=5, crash_rate=0.01)).ops
    return [
        msgspec.structs.replace(
            op,
            time=op.index * 31_415,
            error=ERROR if op.type is OpType.INFO or rng.random() < 0.02 else None,
        )
        for op in ops
    ]


def seconds(path: Path) -> float:
    """Return the CPU time of reading a file."""
    started = time.process_time()
    with no_collection():
        read_any(path)
    return time.process_time() - started


def main(count: int) -> None:
    """Print the times of both formats and their ratio."""
    ops = recorded(count)
    with tempfile.TemporaryDirectory() as folder:
        json, edn = Path(folder, "history.jsonl"), Path(folder, "history.edn")
        json.write_bytes(b"".join(encode_op(op) + b"\n" for op in ops))
        edn.write_text("".join(f"{line}\n" for line in jepsen_lines(ops)))
        times = [(seconds(json), seconds(edn)) for _ in range(3)]
    of_json, of_edn = map(min, zip(*times, strict=True))
    print(f"{len(ops):,} events: JSON lines {of_json:.2f} s, EDN {of_edn:.2f} s")
    print(f"ratio {of_edn / of_json:.1f}")


if __name__ == "__main__":
    main(int(sys.argv[1]) if sys.argv[1:] else 200_000)
