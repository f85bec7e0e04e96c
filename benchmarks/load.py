"""How hard labrys drives a store, beside `wrk` and `redis-benchmark`.

    python -m benchmarks.load [--before COMMIT] [--seconds S] [--rounds N] [--write] [CASE ...]

Each case is a test with 32 clients in network namespaces, flat out and without faults, with
recording and live checking. The CPU time is that of labrys's control process for each operation:
once for the main phase alone, and once including the final phase, the check and the report.

`wrk` and `redis-benchmark` send half reads and half writes to a single server on loopback. Like the
nodes, that server keeps its data in memory-backed files. All contenders take turns, and each figure
is the median of the rounds.
"""

import argparse
import json
import os
import re
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path
from statistics import harmonic_mean, median
from typing import Final

from benchmarks._measuring import page
from benchmarks._measuring.command_line import positive, run_main
from benchmarks._measuring.commits import install_commit

CLIENTS: Final = "32"
CASES: Final = {
    "raftkv": "--nodes 1",
    "raftkv-3": "--nodes 3",
    "etcd": "--nodes 1 --system etcd",
    "redis": "--nodes 1 --system redis",
    "json-client": "--nodes 1 --system ./own.py",
}
_OWN_SYSTEM: Final = """
import sys
from labrys.system import JsonClient, ProcessSystem

class Own(ProcessSystem):
    port = 8000
    offers = frozenset({"get", "put", "cas"})

    def command(self, node):
        host = self.address(node)
        flags = f"--id n1 --peers n1={host}:7000 --listen {host}:7000 --http {host}:8000 --data d"
        return [sys.executable, "-c", "from labrys.node.cli import main; main()", *flags.split()]

    def client(self, node, access):
        return Client(self.url(node) + "/v1/kv/", access.timeout_s)

class Client(JsonClient):
    def get(self, key):
        return self.call("GET", key, successes=[404]).get("value")

    def put(self, key, value):
        self.call("PUT", key, {"value": value})

    def cas(self, key, expect, value):
        body = {"expect": expect, "value": value}
        self.call("POST", key + "/cas", body, refusals={409: "mismatch", 404: "not-found"})
"""
_WRK_SCRIPT: Final = """
local n = 0
request = function()
  n = n + 1
  local path = "/v1/kv/k" .. math.floor(n / 2) % 8
  if n % 2 == 1 then return wrk.format("GET", path) end
  return wrk.format("PUT", path, nil, '{"value":' .. n .. '}')
end
"""
_POLL_S: Final = 0.02
_START_S: Final = 3.0
"""How long a server on loopback gets to start, and to elect itself."""

Figures = tuple[float, ...]
"""The operations per second, and for labrys both CPU times in microseconds."""


def labrys(python: Path, rate: str, flags: str, seconds: int, folder: Path) -> Figures:
    """Run one test, and return its figures."""
    (folder / "own.py").write_text(_OWN_SYSTEM)
    words = f"test --env netns --seed 1 --concurrency {CLIENTS} --time-limit {seconds} {flags}"
    command = [python, "-m", "labrys", *words.split(), "--rate", rate]
    run, said = folder / "runs/latest", folder / "said"
    with said.open("w") as out, subprocess.Popen(command, cwd=folder, stdout=out) as child:
        began_s, healed_s, ended_s = _cpu_by_phase(child, run / "run.log")
    if child.returncode not in (0, 3):  # Earlier releases call a single node inconclusive.
        sys.exit(said.read_text())
    perf = json.loads((run / "results.json").read_text())["checkers"]["perf"]["data"]
    count = sum(each["count"] for of_f in perf["latency_ms"].values() for each in of_f.values())
    return count / perf["seconds"], *((s - began_s) / count * 1e6 for s in (healed_s, ended_s))


def _cpu_by_phase(child: subprocess.Popen[bytes], log: Path) -> list[float]:
    """Return the control process's CPU time when the main phase begins, when it ends, and last."""
    times_s, pid = [0.0, 0.0, 0.0], None
    while child.poll() is None:
        time.sleep(_POLL_S)
        with suppress(OSError):  # The run has not begun yet, or has just ended.
            text = log.read_text()
            pid = pid or _writer_of(log.resolve(), child.pid)
            fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
            phase = ("main phase:" in text) + ("heal:" in text)
            times_s[phase] = (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")
    return times_s


def _writer_of(file: Path, pid: int) -> int | None:
    """Return the process that has the file open: `pid`, or one of its descendants."""
    if any(link.resolve() == file for link in Path(f"/proc/{pid}/fd").iterdir()):
        return pid
    children = subprocess.run(["pgrep", "-P", str(pid)], capture_output=True, check=False).stdout
    return next(filter(None, (_writer_of(file, int(each)) for each in children.split())), None)


def wrk(seconds: int, folder: Path) -> Figures:
    """Return the rate of `wrk` against one raftkv node."""
    peer, http = f"127.0.0.1:{_free_port()}", f"127.0.0.1:{_free_port()}"
    flags = f"--id n1 --peers n1={peer} --listen {peer} --http {http} --data data"
    (script := folder / "mix.lua").write_text(_WRK_SCRIPT)
    with _serving(Path(sys.executable).with_name("labrys-node"), *flags.split()):
        command = ["wrk", "-t1", "-c", CLIENTS, f"-d{seconds}", "-s", script, f"http://{http}"]
        said = subprocess.check_output(command, text=True)
    return (float(re.findall(r"Requests/sec:\s*(\S+)", said)[0]),)


def redis_benchmark(seconds: int, folder: Path) -> Figures:
    """Return the rate of `redis-benchmark` against one Redis server."""
    port = _free_port()
    with _serving("redis-server", "--bind", "127.0.0.1", "--port", port, "--appendonly", "yes"):
        flags = f"-h 127.0.0.1 -p {port} -c {CLIENTS} -n {seconds * 20_000} -t set,get --csv"
        said = subprocess.check_output(["redis-benchmark", *flags.split()], text=True, cwd=folder)
    return (harmonic_mean([float(each) for each in re.findall(r'"[SG]ET","([\d.]+)"', said)]),)


@contextmanager
def _serving(*command: str | Path) -> Iterator[None]:
    quiet = subprocess.DEVNULL
    with (
        tempfile.TemporaryDirectory(dir="/dev/shm") as home,
        subprocess.Popen(command, cwd=home, stdout=quiet, stderr=quiet) as server,
    ):
        try:
            time.sleep(_START_S)
            yield
        finally:
            server.kill()


def _free_port() -> str:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        return str(taken.getsockname()[1])


_PEERS: Final = {"raftkv": ("wrk", wrk), "redis": ("redis-benchmark", redis_benchmark)}


def compare(case: str, before: Path | None, seconds: int, rounds: int) -> str:
    """Print a line for each contender, with the ratio of this checkout's figures to its own.

    Returns the row for the manual.
    """
    contenders: dict[str, Callable[[int, Path], Figures]] = {
        "labrys": partial(labrys, Path(sys.executable), "max", CASES[case])
    }
    if before is not None:
        contenders["before"] = partial(labrys, before, "100000", CASES[case])
    contenders.update([_PEERS[case]] if case in _PEERS else [])
    measured: dict[str, list[Figures]] = {name: [] for name in contenders}
    for name, measure in [*contenders.items()] * rounds:
        with tempfile.TemporaryDirectory() as folder:
            measured[name].append(measure(seconds, Path(folder)))
    medians = {name: [*map(median, zip(*its, strict=True))] for name, its in measured.items()}
    for name, figures in medians.items():
        pairs = zip(figures, medians["labrys"], strict=False)
        cells = "".join(f"{its:10.0f} ({ours / its:5.2f})" for its, ours in pairs)
        print(f"{case:12}{name:16}{cells}")
    rate, *times_us = medians["labrys"]
    peers = medians.keys() - {"labrys", "before"}
    beside = "".join(f", or {rate / medians[name][0]:.2f} of `{name}`" for name in peers)
    return page.row(
        f"`{case}`", f"{round(rate, -2):,.0f}{beside}", *map("{:.0f} µs".format, times_us)
    )


def main(arguments: Sequence[str]) -> int:
    """Measure the cases that the command line names."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("cases", nargs="*", default=[*CASES], metavar="CASE")
    parser.add_argument("--before", metavar="COMMIT", help="also with the labrys of this commit")
    parser.add_argument("--seconds", type=positive, default=10)
    parser.add_argument("--rounds", type=positive, default=3)
    page.add_write_option(parser)
    given = parser.parse_args(arguments)
    if unknown := {*given.cases} - CASES.keys():
        parser.error(f"unknown case {min(unknown)}; choose from {', '.join(CASES)}")
    if not all(map(shutil.which, ("wrk", "redis-server", "redis-benchmark"))):
        parser.error("install wrk and Redis first: apt-get install wrk redis-server")
    with tempfile.TemporaryDirectory() as folder:
        before = install_commit(given.before, Path(folder)) if given.before else None
        print(f"{'':28}{'ops/s':>18}{'CPU µs, main':>18}{'CPU µs, in all':>18}")
        rows = [compare(case, before, given.seconds, given.rounds) for case in given.cases]
    if given.write:
        heading = page.heading("Case", "Operations per second", "CPU, main phase", "CPU, in all")
        page.write("Load", [heading, *rows], "benchmarks.load", arguments)
    return 0


if __name__ == "__main__":
    run_main(main)
