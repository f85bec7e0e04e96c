"""Simulated clients run in another process, and their errors mean the same as on real nodes."""

import json
from pathlib import Path

from tests.whole_runs import WholeRun

SYSTEM = """
from labrys.system import DefiniteError, ProcessSystem
import checks

class Client:
    def __init__(self): self.calls = 0
    def open(self): pass
    def close(self): pass
    def put(self, key, value): pass
    def get(self, key): checks.check_response()
    def cas(self, key, expect, value):
        self.calls += 1
        if self.calls % 2:
            raise DefiniteError("outdated")
        try:
            raise ConnectionRefusedError
        except OSError:
            raise DefiniteError("nobody-there")

class Db(ProcessSystem):
    offers = {"get", "put", "cas"}
    only_nodes = 1
    def install(self, node): self.upload(node, {"db.py": b"import time; time.sleep(1000)"})
    def command(self, node): return [self.python(node), "db.py"]
    def health(self, node): return None
    def client(self, node, access): return Client()
"""
CHECKS = "def check_response():\n    assert next(numbers) != 9\nnumbers = iter(range(9999))\n"


def test_assertions_and_refusals_of_a_simulated_client(tmp_path: Path) -> None:
    (tmp_path / "db.py").write_text(SYSTEM)
    (tmp_path / "checks.py").write_text(CHECKS)
    flags = ("--env", "sim", "--time-limit", "1", "--rate", "60", "--seed", "1", "--to-the-end")
    run = WholeRun(tmp_path, "--system", str(tmp_path / "db.py"), "--concurrency", "2", *flags)
    out = run.end()
    assert "Assertion failed: assert next(numbers) != 9 (checks.py:2)" in out
    lines = (run.directory / "history.jsonl").read_text().splitlines()
    errors = [json.loads(line).get("error") for line in lines]
    assert ["outdated", "refused by the service"] in errors
    assert "nobody-there" in errors
