"""Whole runs of tickets.py."""

import json
from pathlib import Path

from tests.whole_runs import labrys

TICKETS = Path(__file__).with_name("tickets.py")
ROLE = "app = __import__('labrys.system').system.Role(port=8000)"
BUILT_IN = "read-write"


def kill(at_s, hold_s=0.1):
    return {"at_s": at_s, "hold_s": hold_s, "kind": "kill"}


def tickets_with(folder, members="pass"):
    """Write a system file whose class has further members, and return its path."""
    source = TICKETS.read_text().replace("Path(__file__)", f"Path({str(TICKETS)!r})")
    (path := folder / "variant.py").write_text(f"{source}\n    {members}\n")
    return path


def run_tickets(folder, workload, settings, members="pass", **fields):
    """Run a test with these settings of the service and fields of the spec; return its results."""
    client = "Store" if workload == BUILT_IN else workload.title()
    spec = {
        "env": "sim",
        "seed": 1,
        "system": str(tickets_with(folder, members)),
        "system_options": {"settings": json.dumps(settings), "client": client},
        "workload": workload,
        "rate": 20,
        "concurrency": 2,
        "time_limit": 2,
        **({} if "fault_plan" in fields else {"faults": []}),
    }
    (folder / "spec.yaml").write_text(json.dumps(spec | fields))
    done = labrys("test", str(folder / "spec.yaml"), "--runs-dir", str(folder / "runs"))
    (folder / "output").write_text(done.stdout + done.stderr)
    path = folder / "runs" / "latest" / "results.json"
    assert path.exists(), done.stdout + done.stderr
    return json.loads(path.read_text())


def checked_again(folder):
    done = labrys("check", str(folder / "runs" / "latest"), "--json")
    return json.loads(done.stdout)["verdict"]
