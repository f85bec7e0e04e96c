"""The ways to start a test, as a user does. Each gets a folder and the fields of a spec."""

import json
import subprocess
import sys
from typing import NamedTuple

from tests.matrix.table import KILL, REFUSED

_EXIT_CODES = {"valid": 0, "invalid": 1, "unknown": 3, "error": 4}
_MARKED = """
import pytest

@pytest.mark.labrys(**{fields!r})
def test_it({fixture}):
"""
_BY_HAND = """\
    def add(node, *elements):
        for element in elements:
            cluster.client(node).invoke("add", element, key="k")

    add("n1", 1, 2)
    add("n3", 3)
    cluster.partition(["n2"])
    add("n1", 4)
    cluster.client("n2").invoke("read", key="k")
    cluster.restart("n1")
    cluster.heal()
    for node in cluster.nodes:
        cluster.client(node).invoke("read", key="k")
"""


class Ended(NamedTuple):
    outcome: str
    said: str


def test(folder, fields):
    (folder / "spec.yaml").write_text(json.dumps(fields))
    return _of_command(folder, _call(folder, "labrys", "test", "spec.yaml"))


def suite(folder, fields):
    (folder / "suite.yaml").write_text(json.dumps({"include": [_besides_defaults(folder, fields)]}))
    return _of_command(folder, _call(folder, "labrys", "suite", "suite.yaml"))


def hunt(folder, fields):
    fields = {"env": "docker", **fields}  # by itself it simulates
    (folder / "spec.yaml").write_text(json.dumps(_besides_defaults(folder, fields)))
    seeds = "2" if fields["env"] == "sim" else "1"
    done = _call(folder, "labrys", "hunt", "spec.yaml", "--seeds", seeds, "--jobs", "1")
    for verdict in ("valid", "unknown"):  # it keeps no such run
        if done.returncode == _EXIT_CODES[verdict]:
            assert f"{seeds} {verdict}" in done.stdout.lower()
            return Ended(verdict, done.stdout)
    return _of_command(folder, done)


def mark(folder, fields):
    return _of_pytest(folder, _MARKED.format(fields=fields, fixture="labrys_run") + "    pass")


def fixture(folder, fields):
    """The test does by hand what the plan says; a cluster is asked for what it cannot do so."""
    by_hand = {"time_limit", "rate", *(["fault_plan"] if KILL in fields["fault_plan"] else [])}
    fields = {name: value for name, value in fields.items() if name not in by_hand}
    ended = _of_pytest(folder, _MARKED.format(fields=fields, fixture="cluster") + _BY_HAND)
    if ended.outcome != REFUSED:
        assert _checked(folder).outcome == ended.outcome
    return ended


def check(folder, fields):
    """Judge the run that `test` stored."""
    ended = test(folder, fields)
    return ended if ended.outcome == REFUSED else _checked(folder)


def evidence(folder):
    """Return what stands beside the findings of the run in a folder, as text."""
    checkers = json.loads((_run(folder) / "results.json").read_text())["checkers"].values()
    findings = [finding for checker in checkers for finding in checker.get("findings", ())]
    notes = [note for finding in findings for note in finding.get("data", {}).get("evidence", ())]
    return "\n".join(line for note in notes for line in (note["title"], *note["lines"]))


def assert_data_is_kept(folder, ended, node):
    """An invalid run keeps the files of `node`, which is one that stores data."""
    if ended.outcome.startswith("invalid"):
        run = _run(folder)
        assert [*run.glob(f"data/{node}/*")], (run / "data/kept.json").read_text()


def _besides_defaults(folder, fields):
    """Make the system a default of the project, and return the other fields."""
    defaults = {name: fields[name] for name in ("system", "system_options")}
    (folder / "labrys.yaml").write_text(json.dumps(defaults))
    return {name: value for name, value in fields.items() if name not in defaults}


def _checked(folder):
    done = _call(folder, "labrys", "check", str(_run(folder)), "--json", stderr=subprocess.PIPE)
    assert done.stdout, done.stderr
    results = json.loads(done.stdout)
    assert done.returncode == _EXIT_CODES[results["verdict"]]
    return Ended(_outcome(results), done.stdout)


def _of_command(folder, done):
    return _ended(folder, done, {**_EXIT_CODES, REFUSED: 2})


def _of_pytest(folder, source):
    (folder / "test_it.py").write_text(source)
    plugins = ("--disable-plugin-autoload", "-p", "labrys")
    done = _call(folder, "pytest", *plugins, "test_it.py")
    return _ended(folder, done, {**dict.fromkeys([*_EXIT_CODES, REFUSED], 1), "valid": 0})


def _ended(folder, done, exit_codes):
    run = _run(folder)
    if run is None:
        assert done.returncode == exit_codes[REFUSED], done.stdout
        return Ended(REFUSED, done.stdout)
    assert (run / "results.json").exists(), done.stdout
    results = json.loads((run / "results.json").read_text())
    assert done.returncode == exit_codes[results["verdict"]], done.stdout
    assert results["errors"] == [], done.stdout
    assert (run / "data").exists() is (results["verdict"] == "invalid")
    return Ended(_outcome(results), done.stdout)


def _run(folder):
    return next(folder.glob("runs/*/*Z-*"), None)


def _outcome(results):
    """The verdict with the kinds of its findings, the evidence that it lacks, or what it shows."""
    checkers, verdict = results["checkers"], results["verdict"]
    if verdict == "unknown":
        items = checkers["evidence"]["data"]
        words = [name for name, item in items.items() if item["holds"] is False]
    elif verdict == "valid":
        words = ["survived"] if checkers["logs"]["data"].get("survived") else []
    else:
        invalid = [each for each in checkers.values() if each["verdict"] == "invalid"]
        words = sorted({each["findings"][0]["kind"] for each in invalid})
    return ": ".join(filter(None, [verdict, ", ".join(words)]))


def _call(folder, *words, stderr=subprocess.STDOUT):
    return subprocess.run(
        [sys.executable, "-m", *words],
        cwd=folder,
        stdout=subprocess.PIPE,
        stderr=stderr,
        text=True,
        timeout=200,
    )
