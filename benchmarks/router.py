"""Whether the router of `--system maelstrom` keeps up, and what a message costs it.

    python -m benchmarks.router
    python -m benchmarks.router --seconds 5

Real Python nodes broadcast without ever repeating a message, and end if one from a peer is missing.
So a valid run has lost none. The exit code is 1 unless each run is valid and reaches its rate.
"""

import argparse
import sys
import threading
import time
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

from labrys.checkers.history import PHASE
from labrys.checkers.op import Op
from labrys.control.run.lifecycle import run_test
from labrys.control.run.options import RunOptions
from labrys.control.scenario.resolve import resolve

_CASES: Final = (
    {
        "workload": "maelstrom-broadcast",
        "nodes": 25,
        "concurrency": 25,
        "rate": 100,
        "latency": 100,
    },
    {"workload": "maelstrom-echo", "nodes": 2, "concurrency": 4, "rate": 1000, "latency": 0},
)
_REACHED: Final = 0.95
"""The times of operations are random, so their number varies a little."""
_NODE: Final = """
import json, sys
from collections import Counter

sent, received, known = Counter(), Counter(), set()


def send(dest, **body):
    print(json.dumps({"src": me, "dest": dest, "body": body}), flush=True)


def spread(element, but=None):
    if element not in known:
        known.add(element)
        for peer in peers:
            if peer != but:
                sent[peer] += 1
                send(peer, type="tell", element=element, number=sent[peer])


for message in map(json.loads, sys.stdin):
    src, me, body = message["src"], message["dest"], message["body"]
    kind, answer = body["type"], {}
    if kind == "tell":
        received[src] += 1
        assert body["number"] == received[src], "a message is missing"
        spread(body["element"], but=src)
        continue
    if kind == "topology":
        peers = body["topology"][me]
    elif kind == "broadcast":
        spread(body["message"])
    elif kind == "read":
        answer["messages"] = list(known)
    elif kind == "echo":
        answer["echo"] = body["echo"]
        for peer in {"n0", "n1"} - {me}:
            sent[peer] += 1
            send(peer, type="tell", element=None, number=sent[peer])
    elif kind == "init":
        peers = []
    send(src, type=f"{kind}_ok", in_reply_to=body["msg_id"], **answer)
"""


def measured(case: dict[str, Any], seconds: float, folder: Path) -> bool:
    """Run one test, print its line, and return whether it kept up."""
    fields = {**case, "system": "maelstrom", "time_limit": seconds, "op_timeout": 5, "seed": 1}
    options = {"bin": sys.executable, "args": str(folder / "node.py")}
    options["latency"] = fields.pop("latency")
    spec = resolve(fields | {"system_options": options})
    marks: list[tuple[float, float]] = []

    def watch(op: Op) -> None:
        if op.f == PHASE:
            (router,) = (each for each in threading.enumerate() if each.name == "router")
            clock = time.pthread_getcpuclockid(router.ident or 0)
            marks.append((time.clock_gettime(clock), time.process_time()))

    results = run_test(spec, folder, RunOptions(watch=watch, draw=False)).results.as_dict()
    if results["verdict"] != "valid":
        checks = [each["summary"] for each in results["checkers"].values()]
        print(f"{spec.nodes} nodes: {results['verdict']}: {results['errors'] or checks}")
        return False
    counts = results["checkers"]["messages"]["data"]
    messages = counts["nodes"] + counts["clients"]
    router_s, all_s = (end - begin for begin, end in zip(*marks[:2], strict=True))
    rate = counts["operations"] / seconds
    print(
        f"{spec.nodes:>5} {spec.rate:>6g} {rate:>8.0f} {messages / seconds:>11.0f} "
        f"{counts['lost']:>5} {router_s / messages * 1e6:>18.0f} {all_s / seconds:>17.0%}"
    )
    return bool(rate >= _REACHED * spec.rate and not counts["lost"])


def main() -> int:
    """Run both cases."""
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("--seconds", type=float, default=20.0)
    seconds = parser.parse_args().seconds
    print("nodes  asked  reached  messages/s  lost  router us/message  labrys, of a core")
    with TemporaryDirectory(prefix="labrys-router-") as folder:
        Path(folder, "node.py").write_text(_NODE)
        kept_up = [measured(case, seconds, Path(folder)) for case in _CASES]
    return 0 if all(kept_up) else 1


if __name__ == "__main__":
    sys.exit(main())
