"""`allows_stale_reads` means the same to every command, and excuses no lost write."""

import json

import pytest
from tests.whole_runs import labrys

from labrys import cluster
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.scenario import Scenario
from labrys.control.suite.every_workload import specs_of_all

SERVICE = """
import json, sys, time
from http.server import BaseHTTPRequestHandler, HTTPServer

writes, LAG_S = {}, 0 if sys.argv[1] == "is-fresh" else 0.3

class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        f, key, *values = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        its = writes.setdefault(key, [(0, None)])
        result = [value for at, value in its if at <= time.time() - LAG_S][-1]
        if f == "cas":
            compared = result if sys.argv[1] == "swaps-stale" else its[-1][1]
            result = compared == values[0] or sys.argv[1] == "swaps-blindly"
        if (f == "put" or f == "cas" and result) and sys.argv[1] != "forgets":
            its.append((time.time(), values[-1]))
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps({"result": result}).encode())

    def log_message(self, *arguments): ...

HTTPServer(("", 8000), Handler).serve_forever()
"""
SYSTEM = """
from labrys.system import DefiniteError, JsonClient, ProcessSystem

class Client(JsonClient):
    def get(self, key): return self.call("POST", "/", ["get", key])["result"]
    def put(self, key, value): self.call("POST", "/", ["put", key, value])
    def cas(self, key, expect, value):
        if not self.call("POST", "/", ["cas", key, expect, value])["result"]:
            raise DefiniteError("mismatch")

class Lagging(ProcessSystem):
    only_nodes = 1
    offers = frozenset({{"get", "put", "cas"}})
    allows_stale_reads = {is_allowed}
    def install(self, node): self.upload(node, {{"service.py": {service!r}.encode()}})
    def command(self, node): return [self.python(node), "service.py", {habit!r}]
    def client(self, node, access): return Client(self.url(node), access.timeout_s)
"""
SIMULATED = pytest.mark.integration(needs="simulator")


def system_in(folder, *, is_allowed=True, habit="lags"):
    path = folder / "lagging.py"
    path.write_text(SYSTEM.format(is_allowed=is_allowed, habit=habit, service=SERVICE))
    return str(path)


def run(folder, *words, **settings):
    done = labrys(
        *("test", "--system", system_in(folder, **settings), "--env", "sim", "--seed", "1"),
        *("--time-limit", "2", "--rate", "40", "--runs-dir", str(folder / "runs"), *words),
    )
    return done.returncode, " ".join(done.stdout.split())


@SIMULATED
@pytest.mark.parametrize(("habit", "code"), [("lags", 0), ("forgets", 1)])
def test_a_test_and_its_check_tolerate_stale_reads_but_no_loss(habit, code, tmp_path):
    found, said = run(tmp_path, habit=habit)
    assert found == code, said
    assert labrys("check", str(tmp_path / "runs/latest")).returncode == code


@SIMULATED
def test_without_the_setting_a_stale_read_fails_and_the_hint_names_it(tmp_path):
    code, said = run(tmp_path, "--workload", "read-write", is_allowed=False)
    assert (code, "set allows_stale_reads = True" in said) == (1, True), said
    assert "unusual=false" not in said


@SIMULATED
def test_a_run_of_an_earlier_release_keeps_its_level(tmp_path):
    assert run(tmp_path, "--option", "level=linearizable")[0] == 1
    spec, results = (tmp_path / "runs/latest" / name for name in ("test.yaml", "results.json"))
    spec.write_text(spec.read_text().replace("level: linearizable", "texts: true"))
    results.write_text(json.dumps(json.loads(results.read_text()) | {"release": "0.3.0"}))
    checked = json.loads(labrys("check", str(results.parent), "--json").stdout)
    assert checked["checkers"]["linearizable"]["verdict"] == "invalid"


@pytest.mark.parametrize(
    ("fields", "workload", "is_tolerant"),
    [
        ({}, "read-write", True),
        ({"workload": "register"}, "register", False),
        ({"workload_options": {"level": "linearizable"}}, "read-write", False),
        ({"workload_options": {"values": "small"}}, "read-write", False),
        (
            {"operations": [{"at_s": 0, "worker": 0, "f": "cas", "key": "x", "value": [1, 2]}]},
            "register",
            False,
        ),
    ],
)
def test_what_a_test_asks_for_outranks_the_setting(fields, workload, is_tolerant, tmp_path):
    spec = resolve({"env": "sim", "system": system_in(tmp_path), **fields})
    assert (spec.workload, Scenario(spec).tolerates_stale_reads) == (workload, is_tolerant)


def test_all_workloads_are_those_that_tolerate_stale_reads(tmp_path):
    fields = {"env": "sim", "system": system_in(tmp_path), "workload": "all"}
    assert [each.workload for each in specs_of_all(fields, lambda line: None)] == ["read-write"]


@SIMULATED
@pytest.mark.parametrize(
    ("habit", "finding"), [("swaps-blindly", "never written"), ("swaps-stale", "Non-atomic cas")]
)
def test_stale_reads_excuse_no_broken_cas(habit, finding, tmp_path):
    code, said = run(tmp_path, "--rate", "200", habit=habit)
    assert (code, finding in said, "--option cas=false" in said) == (1, True, True), said


def test_a_cas_is_sent_only_at_the_eventual_level_of_such_a_system(tmp_path):
    def has_cas(system, **options):
        fields = {"system": system, "workload": "read-write", "workload_options": options}
        return Scenario(resolve({"env": "sim", **fields})).options.cas

    system = system_in(tmp_path)
    assert has_cas(system)
    assert has_cas(system, level="eventual")
    assert not has_cas(system, cas=False)
    assert not has_cas(system, level="linearizable")
    assert not has_cas("raftkv", level="eventual")


@SIMULATED
def test_the_fixture_tolerates_stale_reads_but_no_loss(tmp_path):
    def play(folder, habit):
        folder.mkdir()
        system = system_in(folder, habit=habit)
        with cluster(system=system, env="sim", seed=1, runs_dir=folder) as nodes:
            nodes.client().put("x", 1)
            assert nodes.client().get("x") is None
        return nodes.judged.verdict.value

    assert play(tmp_path / "correct", "lags") == "valid"
    assert play(tmp_path / "broken", "forgets") == "invalid"


@SIMULATED
def test_the_fixture_still_checks_a_cas_and_repeated_values(tmp_path):
    system = system_in(tmp_path, habit="is-fresh")
    for swaps in (False, True):
        with cluster(system=system, env="sim", seed=1, runs_dir=tmp_path) as nodes:
            client = nodes.client()
            for value in (1, 2, 1):
                client.put("x", value)
            if swaps:
                client.cas("x", 1, 3)
        assert nodes.judged.verdict.value == "valid", nodes.judged.told
