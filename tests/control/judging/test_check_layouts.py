"""`labrys check` with `--field`, `--op`, `--outcome` and `--join`: each is heeded or refused."""

import json
import random
import shlex
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner
from tests.checkers.etcd_reports import recorded
from tests.control.judging.flags import reading

import labrys.checkers
from labrys.control.cli.check import check
from labrys.control.errors import UsageError
from labrys.control.scenario.resolve import resolve
from labrys.control.store.new_run import create_run


def run(*words: str | Path) -> tuple[int, str]:
    done = CliRunner().invoke(
        check, list(map(str, words)), standalone_mode=False, catch_exceptions=False
    )
    return done.return_value, done.output


def saved(path: Path, *records: dict[str, Any]) -> Path:
    path.write_text("".join(json.dumps(record) + "\n" for record in records))
    return path


def report(folder: Path) -> Path:
    return recorded(random.Random(1), operations=5).write(folder / "report")


def done(f: str, value: Any, call: float) -> dict[str, Any]:
    return {"client": 0, "op": f, "value": value, "call": call, "return": call + 1}


@pytest.mark.parametrize(("read", "code"), [("b", 0), ("a", 1)])
def test_the_flags_that_a_refusal_prints_can_be_pasted(
    tmp_path: Path, read: str, code: int
) -> None:
    steps = [(1, "a", "fine"), (1, "b", "fine"), (1, "c", "no reply"), (0, read, "fine")]
    records = [
        {"op": op, "v": value, "t0": 2 * n, "t1": 2 * n + 1, "status": status}
        for n, (op, value, status) in enumerate(steps)
    ]
    path = saved(tmp_path / "h.jsonl", *records)
    refused, said = run(path, "--model", "kv")
    assert refused == 2
    judged, answer = run(path, "--model", "kv", *shlex.split(said.rpartition("add: ")[2]))
    assert judged == code
    assert "fields=call=t0,return=t1,value=v  ops=0=get,1=put  outcomes=fine=ok,no rep" in answer


def test_a_function_that_the_model_lacks_gets_its_flag(tmp_path: Path) -> None:
    path = saved(tmp_path / "h.jsonl", done("SET", 1, 1), done("GET", 2, 3))
    assert "add: --op get=read --op set=write" in run(path, "--model", "register")[1]
    assert run(path, "--model", "register", "--op", "get=read", "--op", "set=write")[0] == 1


@pytest.mark.parametrize(("read", "code"), [("b", 0), ("a", 1)])
def test_files_are_joined_by_their_times(tmp_path: Path, read: str, code: int) -> None:
    one = saved(tmp_path / "one", done("put", "a", 1), done("get", read, 7))
    other = saved(
        tmp_path / "other",
        *(
            {"type": kind, "process": 0, "f": "put", "value": "b", "time": time}
            for kind, time in (("invoke", 2), ("ok", 4))
        ),
        *(
            {"type": kind, "process": 0, "f": "put", "value": "b", "time": time}
            for kind, time in (("invoke", 5), ("ok", 6))
        ),
    )
    assert run(one, other, "--model", "kv", "--join")[0] == code
    assert "add --join" in run(one, other, "--model", "kv")[1]
    assert {each.process for each in labrys.checkers.read([one, other])} == {0, 1}


def test_files_of_several_clients_get_no_hint(tmp_path: Path) -> None:
    records = done("put", 1, 1), {**done("get", 1, 3), "client": 1}
    paths = [saved(tmp_path / name, *records) for name in "ab"]
    assert "--join" not in run(*paths, "--model", "kv")[1]


@pytest.mark.parametrize(
    ("records", "message"),
    [
        ([{"type": "invoke", "process": 0, "f": "get"}], "other:1: this event has no time"),
        ([done("get", 1, 3), done("twist", 1, 5)], "other:2: op 4: 'twist' is not one of"),
        ([done("get", 1, 3), {**done("get", 1, 5), "return": 4}], "other:2: the operation ret"),
        ([done("get", 1, 3.5)], "other:1: one file has times in fractional seconds"),
    ],
)
def test_an_error_in_joined_files_names_file_and_line(
    tmp_path: Path, records: list[dict[str, Any]], message: str
) -> None:
    one, other = saved(tmp_path / "one", done("put", 1, 1)), saved(tmp_path / "other", *records)
    code, said = run(one, other, "--model", "kv", "--join")
    assert code == 2
    assert message in said


@pytest.mark.integration
@pytest.mark.parametrize("flags", ["--field call=t", "--op 0=get", "--outcome a=ok", "--join"])
def test_a_flag_is_refused_where_it_cannot_apply(tmp_path: Path, flags: str) -> None:
    logs = [tmp_path / "one.txt", tmp_path / "other.txt"]
    for log in logs:
        log.write_text("0 :invoke :read nil\n0 :ok :read nil\n")
    stored = create_run(tmp_path / "runs", resolve({"workload": "register"})).path
    for target in ([stored], [report(tmp_path)], [*logs, "--model", "register"]):
        code, said = run(*target, *flags.split())
        assert code == 2
        assert flags.split()[0] in said


@pytest.mark.parametrize(
    "flags", ["--initial null", "--keyed", "--level serializable", "--all-keys", "--format jsonl"]
)
def test_a_report_of_etcd_is_read_in_one_way(tmp_path: Path, flags: str) -> None:
    code, said = run(report(tmp_path), *flags.split())
    assert code == 2
    assert f"leave out {flags.split()[0]}" in said


def test_transactions_of_sessions_are_never_keyed(tmp_path: Path) -> None:
    (tmp_path / "h").write_text("w(1,10,0,0)\nw(2,10,0,0)\n")
    assert "--keyed: " in run(tmp_path / "h", "--model", "rw-register", "--keyed")[1]


def test_initial_null_is_heeded_in_files_that_begin_with_empty_texts(tmp_path: Path) -> None:
    path = tmp_path / "kv.txt"
    event = '{{:process 0, :type :{}, :f :get, :key "7", :value {}}}\n'
    path.write_text(event.format("invoke", "nil") + event.format("ok", '""'))
    assert run(path, "--model", "kv")[0] == 0
    assert run(path, "--model", "kv", "--initial", "null")[0] == 1


@pytest.mark.parametrize(
    ("flags", "message"),
    [
        ({"fields": ["t0=call"]}, "--field t0=call: expected FIELD=NAME_IN_FILE"),
        ({"fields": ["call=t", "return=t"]}, "'t' cannot be both call and return"),
        ({"ops": ["get"]}, "--op get: needs two sides"),
        ({"outcomes": ["lost=gone"]}, "--outcome lost=gone: "),
        ({"model": "counter", "initial": "0", "failed_cas": "asserted"}, "--failed-cas asserted: "),
    ],
)
def test_a_wrong_flag_is_named(flags: dict[str, Any], message: str) -> None:
    with pytest.raises(UsageError, match=message):
        reading(**flags)
