"""What the command lines of the hunting benchmarks share."""

import argparse
import os
import signal
import sys
from collections.abc import Callable, Sequence
from typing import Final, NoReturn

BETWEEN: Final = 1000
"""The distance between two first seeds."""
_EXIT_INTERRUPTED: Final = 130


def positive(text: str) -> int:
    """Parse a whole number above 0."""
    if not text.isdecimal() or not int(text):
        raise argparse.ArgumentTypeError(f"must be a whole number above 0, not {text}")
    return int(text)


def run_main(main: Callable[[Sequence[str]], int]) -> NoReturn:
    """Exit with the result of `main`. SIGTERM interrupts it as Ctrl-C does."""
    # Otherwise each labrys of a checkout would spend seconds of its budget on compiling itself.
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
    sys.stdout.reconfigure(line_buffering=True)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        sys.exit(main(sys.argv[1:]))
    except KeyboardInterrupt:
        print("Interrupted: the totals cover only the hunts that had finished.", file=sys.stderr)
        sys.exit(_EXIT_INTERRUPTED)
