"""What labrys has to see or do itself before it can judge: correct stores, and broken twins."""

import json

import pytest
from tests.whole_runs import WholeRun

SERVICE = """
import ctypes, json, os, socket, sys, time

flush, habit = sys.argv[1:]
log = open("data/log", "a+b", buffering=0)
log.seek(0)
values = dict(json.loads(line) for line in log.read().splitlines() if line.endswith(b"]"))
has_failed = "for good" in habit and os.path.exists("failed")
hangs_at = time.monotonic() + 2 if "hangs" in habit and log.tell() else None
server = socket.create_server(("", 8000), backlog=64)
while True:
    link, _ = server.accept()
    with link:
        line = link.makefile("rb").readline()
        if not line:
            continue
        key, value = json.loads(line)
        if hangs_at and time.monotonic() > hangs_at:
            hangs_at = time.sleep(6)
        if has_failed and (value is not None or "writes" not in habit):
            link.sendall(b'"failed"\\n')
            continue
        try:
            if value is not None:
                log.write(b"\\n" + line.strip())
                if flush != "nothing" and getattr(ctypes.CDLL(None), flush)(log.fileno()):
                    raise OSError
                values[key] = value
        except OSError:
            has_failed = True
            open("failed", "w").close()
            continue
        link.sendall(json.dumps([values.get(key)]).encode() + b"\\n")
"""
SYSTEM = """
import json, socket
from labrys.system import ProcessSystem, UnavailableError

class Client:
    def __init__(self, *place): self.place = place
    def open(self): pass
    def close(self): pass
    def get(self, key): return self.ask(key, None)
    def put(self, key, value): self.ask(key, value)
    def ask(self, *request):
        with socket.create_connection(*self.place) as link, link.makefile("rb") as responses:
            link.sendall(json.dumps(request).encode() + b"\\n")
            if not (response := responses.readline()):
                raise ConnectionError
        if (found := json.loads(response)) == "failed":
            raise UnavailableError("failed")
        return found[0]

class Store(ProcessSystem):
    only_nodes = 1
    offers = frozenset({"get", "put"})
    healthy_within_s = 30
    option_defaults = {"flush": "fsync", "habit": "refuses"}
    def install(self, node): self.upload(node, {"service.py": SERVICE.encode()})
    def command(self, node):
        return [self.python(node), "service.py", self.options["flush"], self.options["habit"]]
    def data_dir(self, node): return f"{self.home(node)}/data"
    def client(self, node, access): return Client(self.endpoint(node), access.timeout_s)
    def health(self, node):
        try:
            if "unhealthy" in self.options["habit"]:
                Client(self.endpoint(node), 1).get("health")
        except (OSError, UnavailableError):
            return "it has failed"
        return super().health(node)
"""


def run_with(folder, env, option, kind, options, *words):
    (system := folder / "store.py").write_text(f"SERVICE = {SERVICE!r}\n{SYSTEM}")
    plan = [{"at_s": 1, "hold_s": 0.3, "kind": kind, "options": options}]
    run = WholeRun(
        folder,
        *("--system", str(system), "--env", env, "--seed", "1", "--time-limit", "3"),
        *("--rate", "40", "--system-option", option, "--fault-plan", json.dumps(plan), *words),
    )
    out = run.end()
    return run.results(), out


@pytest.mark.integration(needs=("fuse", "compiler"))
@pytest.mark.parametrize(
    "env",
    [
        pytest.param("netns", marks=pytest.mark.integration(needs="netns")),
        pytest.param(
            "docker", marks=[pytest.mark.integration(needs="docker"), pytest.mark.nightly]
        ),
    ],
)
@pytest.mark.parametrize(("flush", "verdict"), [("syncfs", "valid"), ("nothing", "invalid")])
def test_syncfs_is_a_flush(tmp_path, env, flush, verdict):
    results, out = run_with(tmp_path, env, f"flush={flush}", "power", {"unsynced": ["lose"]})
    assert results["verdict"] == verdict, out


@pytest.mark.integration(needs="simulator")
@pytest.mark.nightly_cases("writes|unhealthy")
@pytest.mark.parametrize("habit", ["refuses", "refuses writes", "is unhealthy"])
@pytest.mark.parametrize("how_long", ["", " for good"])
def test_disk_errors_excuse_a_store_until_labrys_has_restarted_it(tmp_path, habit, how_long):
    options = {"modes": ["error"], "operations": ["write"]}
    results, out = run_with(tmp_path, "sim", f"habit={habit}{how_long}", "disk", options)
    verdicts = {name: each["verdict"] for name, each in results["checkers"].items()}
    verdicts.pop("stats")  # The main phase may have seen no success after the fault.
    assert "restarted n1" in out
    if how_long:
        assert verdicts["liveness"] == "invalid", out
    else:
        assert {*verdicts.values()} == {"valid"}, out


@pytest.mark.integration(needs="simulator")
@pytest.mark.nightly_cases("-40")
@pytest.mark.parametrize("rate", ["0.1", "40"])
@pytest.mark.parametrize(("limit", "verdict"), [("5", "invalid"), ("7", "valid")])
def test_labrys_asks_often_enough_to_check_a_limit(tmp_path, rate, limit, verdict):
    words = ("--time-limit", "12", "--rate", rate, "--progress-within", limit)
    results, out = run_with(tmp_path, "sim", "habit=hangs", "kill", {}, *words)
    assert results["verdict"] == verdict, out
