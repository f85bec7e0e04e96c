"""Switches an iptables chain on and off on a node, so that links flap.

This file is uploaded to the node and run there, so it uses only the standard library.

    python3 flapper.py IPTABLES HOOK CHAIN MEAN_MS SEED STATS

IPTABLES is the command with its general options, as one argument. The jump from the chain HOOK to
CHAIN is added and removed again; each state lasts between half and one and a half times MEAN_MS. On
SIGTERM the jump may be there or not: the caller has to reset the chain.
"""

import json
import os
import random
import signal
import subprocess
import sys
import threading
import time


def main(argv: list[str]) -> None:
    """Flap until SIGTERM."""
    iptables, hook, chain, mean_ms, seed, stats = argv
    stopping = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stopping.set())
    rng = random.Random(seed)
    cuts, cut_s = 1, 0.0
    began = time.monotonic()
    # The caller has set the chain, so the link is cut at first.
    is_cut = True
    _write(stats, cuts, cut_s)
    while not stopping.wait(rng.uniform(0.5, 1.5) * float(mean_ms) / 1e3):
        if not is_cut:
            began = time.monotonic()
            cuts += 1
        subprocess.run(
            [*iptables.split(), "-D" if is_cut else "-I", hook, "-j", chain], check=False
        )
        if is_cut:
            cut_s += time.monotonic() - began
        is_cut = not is_cut
        _write(stats, cuts, cut_s)


def _write(path: str, cuts: int, cut_s: float) -> None:
    with open(f"{path}.new", "w") as file:
        json.dump({"cuts": cuts, "cut_s": round(cut_s, 3)}, file)
    os.rename(f"{path}.new", path)


if __name__ == "__main__":
    main(sys.argv[1:])
