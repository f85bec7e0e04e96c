"""How `labrys check` reads bare files: what it takes for granted and what it refuses."""

import random
from pathlib import Path

import pytest
from tests.checkers.etcd_reports import recorded
from tests.control.judging.flags import reading

from labrys.checkers.verdict import Verdict
from labrys.control.errors import UsageError
from labrys.control.judging.offline.check import check_paths
from labrys.control.scenario.resolve import resolve
from labrys.control.store.new_run import create_run

KV = """\
{:process 0, :type :invoke, :f :get, :key "7", :value nil}
{:process 0, :type :ok, :f :get, :key "7", :value ""}
{:process 0, :type :invoke, :f :append, :key "7", :value "x"}
{:process 0, :type :ok, :f :append, :key "7", :value "x"}
"""


@pytest.mark.parametrize(("initial", "verdict"), [(None, Verdict.VALID), ('"y"', Verdict.INVALID)])
def test_porcupine_kv_begins_with_empty_strings_unless_told(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], initial: str | None, verdict: Verdict
) -> None:
    path = tmp_path / "kv.txt"
    path.write_text(KV)
    how = reading(model="kv", initial=initial)
    check_paths([str(path)], tmp_path, how, as_json=False)
    shown = initial or '""'
    first = capsys.readouterr().out.splitlines()[0]
    assert first.startswith(
        f"{path}: {verdict.upper()}  (format=porcupine-kv  model=kv  initial={shown}  "
    )


OVERDRAWN = """\
{"type":"invoke","process":0,"f":"transfer","value":{"from":"a0","to":"a1","amount":150}}
{"type":"ok","process":0,"f":"transfer","value":{"from":"a0","to":"a1","amount":150}}
{"type":"invoke","process":0,"f":"read"}
{"type":"ok","process":0,"f":"read","value":{"a0":-50,"a1":250,"a2":100,"a3":100,"a4":100}}
"""


@pytest.mark.parametrize(
    ("flags", "verdict"),
    [
        ({"workload": "bank"}, Verdict.VALID),
        ({"workload": "bank", "level": "covered"}, Verdict.INVALID),
        ({"workload": "bank", "initial": "700"}, Verdict.INVALID),
        ({"model": "bank"}, Verdict.INVALID),
    ],
)
def test_a_workload_implies_level_and_start_unless_told(
    tmp_path: Path,
    capsys: pytest.CaptureFixture[str],
    flags: dict[str, str],
    verdict: Verdict,
) -> None:
    path = tmp_path / "bank.jsonl"
    path.write_text(OVERDRAWN)
    check_paths([str(path)], tmp_path, reading(nil_read=None, **flags), as_json=False)
    assert capsys.readouterr().out.startswith(f"{path}: {verdict.upper()}  ")


def test_mutex_in_no_state_is_a_usage_error_that_names_the_flag() -> None:
    with pytest.raises(
        UsageError,
        match='--initial "locked": the initial value of a mutex must be "free" or "held"',
    ):
        reading(model="mutex", initial='"locked"')


def test_history_of_another_model_is_refused_with_its_path(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    path = tmp_path / "h.jsonl"
    path.write_text('\n{"type":"invoke","process":0,"f":"read","index":7}\n')
    code = check_paths([str(path)], tmp_path, reading(model="mutex"), as_json=False)
    assert code == UsageError.exit_code
    assert f"{path}:2: op 7: 'read' is not one of acquire, release" in capsys.readouterr().err


@pytest.mark.parametrize("model", ["register", "set-full", "append", "sessions", "rw-register"])
def test_values_nested_as_deeply_as_can_be_read_are_no_crash(
    tmp_path: Path, model: str, capsys: pytest.CaptureFixture[str]
) -> None:
    f = {"set-full": "add", "append": "append", "rw-register": "txn"}.get(model, "write")
    path = tmp_path / "h.jsonl"
    codes = set()
    # How deep that is depends on the Python: up to 3.11, since 3.12, and never.
    for depth in (*range(800, 1_010, 5), *range(4_000, 11_000, 500), 200_000):
        value = "[" * depth + "]" * depth
        value = f'[["w", "x", {value}]]' if f == "txn" else value
        event = f'"process":0,"f":"{f}","value":{value}}}\n'
        path.write_text(f'{{"type":"invoke",{event}{{"type":"ok",{event}')
        codes.add(check_paths([str(path)], tmp_path, reading(model=model), as_json=False))
    assert UsageError.exit_code in codes
    assert codes <= {UsageError.exit_code, 3, 4}
    assert "bug in labrys" not in capsys.readouterr().out


def test_file_that_is_not_there_is_no_run_either(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    code = check_paths(["missing.jsonl"], tmp_path, reading(model="mutex"), as_json=False)
    assert code == UsageError.exit_code
    assert "missing.jsonl: no such file; use a history file, a run" in capsys.readouterr().err


def test_a_folder_of_jepsens_store_is_judged_by_its_history(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "test.jepsen").write_bytes(b"\x00JEPSEN")
    how = reading(model="kv")
    assert check_paths([str(tmp_path)], tmp_path, how, as_json=False) == UsageError.exit_code
    assert "but none of history.edn, history.txt, jepsen.log" in capsys.readouterr().err
    (tmp_path / "jepsen.log").write_text("INFO  jepsen.core - nothing yet\n")
    (tmp_path / "history.edn").write_text(KV.replace('""', '"y"'))
    assert check_paths([str(tmp_path)], tmp_path, how, as_json=False) == 1
    assert capsys.readouterr().out.startswith(f"{tmp_path}/history.edn: INVALID")


def test_a_report_of_etcds_tests_is_judged_by_its_revisions(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    report = recorded(random.Random(1), operations=50)
    folder = str(report.write(tmp_path / "TestRobustness" / "1766500000"))
    assert check_paths([folder], tmp_path, reading(), as_json=False) == 0
    assert capsys.readouterr().out.startswith(f"{folder}: VALID  (format=etcd-report)")
    refused = check_paths([folder], tmp_path, reading(model="kv"), as_json=False)
    assert refused == UsageError.exit_code
    assert "leave out --model" in capsys.readouterr().err
    above = check_paths([str(tmp_path)], tmp_path, reading(), as_json=False)
    assert above == UsageError.exit_code
    assert f"contains 1 run; check one of these:\n  {folder}" in capsys.readouterr().err


def test_a_folder_of_runs_is_told_from_a_run(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    for name in ("etcd/20260101", "etcd/20260102", "pg/20260101"):
        (tmp_path / name).mkdir(parents=True)
        (tmp_path / name / "history.edn").write_text(KV)
    (tmp_path / "latest").symlink_to("pg/20260101")
    code = check_paths([str(tmp_path)], tmp_path, reading(model="kv"), as_json=False)
    assert code == UsageError.exit_code
    said = capsys.readouterr().err.splitlines()
    assert said[0] == f"labrys: error: {tmp_path}: contains 3 runs; check one of these:"
    assert said[-1] == f"  {tmp_path}/pg/20260101"


OWN_MODEL = """\
import msgspec

from labrys.checkers.models import Action, Illegal, Model
from labrys.workloads.registry import WORKLOADS


class Lowest(Model):
    functions = {"write": "write", "read": "read"}
    pure = observers = frozenset({"read"})
    initial = 99

    def action(self, operation):
        return Action(operation.f, operation.invoke.value, operation.value)

    def step(self, state, action):
        if action.f == "write":
            return min(state, action.arg)
        return state if state == action.result else Illegal(f"the lowest is {state}")


LOW = msgspec.structs.replace(WORKLOADS["read-write"], name="low", model=Lowest)
"""


def test_a_file_is_judged_by_a_model_of_the_user(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "lowest.py").write_text(OWN_MODEL)
    lines = [
        "0 :invoke :write 3", "0 :ok :write 3", "0 :invoke :write 5", "0 :ok :write 5",
        "1 :invoke :read nil", "1 :ok :read 3",
    ]  # fmt: skip
    for last, code in ((lines[-1], 0), ("1 :ok :read 5", 1)):
        (tmp_path / "history.txt").write_text("\n".join([*lines[:-1], last, ""]))
        file, path = str(tmp_path / "lowest.py"), str(tmp_path / "history.txt")
        for judge in ({"model": f"{file}:Lowest"}, {"model": file}, {"workload": f"{file}:low"}):
            how = reading(nil_read=None, **judge)
            assert check_paths([path], tmp_path, how, as_json=False) == code
    assert "the lowest is 3" in capsys.readouterr().out
    with pytest.raises(UsageError, match="Lowes"):
        reading(nil_read=None, model=str(tmp_path / "lowest.py:Lowes"))


def test_error_about_a_long_value_can_be_read(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    path = tmp_path / "h.jsonl"
    path.write_text(f'{{"type":"invoke","process":0,"f":"{"x" * 100_000}"}}\n')
    check_paths([str(path)], tmp_path, reading(model="mutex"), as_json=False)
    assert len(capsys.readouterr().err) < 1_100


# Write skew: each of two transactions missed what the other wrote.
SKEWED = """\
{"type":"invoke","process":0,"f":"txn","value":[["r","x",null],["append","y",1]]}
{"type":"invoke","process":1,"f":"txn","value":[["r","y",null],["append","x",1]]}
{"type":"ok","process":0,"f":"txn","value":[["r","x",null],["append","y",1]]}
{"type":"ok","process":1,"f":"txn","value":[["r","y",null],["append","x",1]]}
{"type":"invoke","process":0,"f":"txn","value":[["r","x",null],["r","y",null]]}
{"type":"ok","process":0,"f":"txn","value":[["r","x",[1]],["r","y",[1]]]}
"""


@pytest.mark.integration
def test_run_is_judged_by_its_own_level_unless_told(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    run = create_run(tmp_path, resolve({"workload": "list-append", "seed": 1}))
    run.history.write_text(SKEWED)
    check_paths([str(run.path)], tmp_path, reading(), as_json=False)
    assert "transactions: not strict-serializable: G2-item" in capsys.readouterr().out
    check_paths([str(run.path)], tmp_path, reading(level="snapshot-isolation"), as_json=False)
    assert "transactions (valid): snapshot-isolation" in capsys.readouterr().out


@pytest.mark.integration
@pytest.mark.parametrize(
    ("workload", "said"),
    [
        ("list-append", "--level weak: unknown level 'weak': choose from read-uncommitted"),
        ("register", "--level weak: workload register has no option 'level'"),
    ],
)
def test_level_that_a_run_cannot_be_judged_by_is_refused(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], workload: str, said: str
) -> None:
    run = create_run(tmp_path, resolve({"workload": workload, "seed": 1}))
    code = check_paths([str(run.path)], tmp_path, reading(level="weak"), as_json=False)
    assert code == UsageError.exit_code
    assert said in capsys.readouterr().err


@pytest.mark.parametrize(("initial", "hinted"), [(None, True), ("5", False)])
def test_a_value_that_nobody_wrote_may_have_been_there_at_the_start(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], initial: str | None, hinted: bool
) -> None:
    path = tmp_path / "register.jsonl"
    path.write_text(
        '{"type":"invoke","process":0,"f":"read"}\n{"type":"ok","process":0,"f":"read","value":9}\n'
    )
    check_paths([str(path)], tmp_path, reading(model="register", initial=initial), as_json=False)
    out = capsys.readouterr().out
    assert "Value that was never written: process 0 read 9" in out
    assert ("declare it with --initial JSON" in out) is hinted


def test_the_name_that_maelstrom_gives_a_workload_leads_to_ours() -> None:
    with pytest.raises(UsageError, match="did you mean 'maelstrom-g-counter'"):
        reading(workload="g-counter")
