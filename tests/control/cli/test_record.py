"""The recorder for other people's tests: what it writes, and that nothing of it is lost."""

import ast
import json
import os
import shutil
import signal
import subprocess
import sys
import threading
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner
from hypothesis import given, settings
from hypothesis import strategies as st

import labrys.checkers
from labrys.checkers.history import read_history
from labrys.checkers.verdict import Verdict
from labrys.control.base.stored_file import release_comment
from labrys.control.cli import recorder as record
from labrys.control.cli.main import cli
from labrys.control.cli.recorder import Client, Operation, Recorder

EXAMPLES = Path(__file__).resolve().parents[3] / "docs" / "examples"


class Refused(Exception):
    """Certainly without effect."""


@pytest.fixture
def path(tmp_path: Path) -> Path:
    return tmp_path / "history.jsonl"


def refuse(op: Operation) -> None:
    """Say that nothing happened, and raise what says nothing about it."""
    op.fail("not now")
    raise Refused


def write_many(client: Client, count: int) -> None:
    for number in range(count):
        with client.op("write", number):
            pass


def events(path: Path) -> list[dict[str, Any]]:
    return [json.loads(line) for line in path.read_text().splitlines()]


def told(path: Path) -> list[tuple[Any, ...]]:
    """Type, process, f and value of each event."""
    return [(e["type"], e["process"], e["f"], e["value"]) for e in events(path)]


def test_operations_are_recorded_as_they_begin_and_end(path: Path) -> None:
    with Recorder(path) as history:
        client = history.client()
        with client.op("write", 1, key="x"):
            assert told(path) == [("invoke", 0, "write", 1)]
        with client.op("read", key="x") as op:
            op.value = 1
    assert told(path)[1:] == [
        ("ok", 0, "write", 1),
        ("invoke", 0, "read", None),
        ("ok", 0, "read", 1),
    ]
    assert [event["index"] for event in events(path)] == [0, 1, 2, 3]
    assert {event["key"] for event in events(path)} == {"x"}
    times = [event["time"] for event in events(path)]
    assert times == sorted(times)


def test_of_an_operation_that_raises_nobody_knows_the_outcome(path: Path) -> None:
    with Recorder(path, definite=(Refused,)) as history:
        client = history.client()
        with pytest.raises(TimeoutError), client.op("write", 1):
            raise TimeoutError("no answer")
        with pytest.raises(Refused), client.op("write", 2):
            raise Refused("conflict")
        with client.op("write", 3) as op:
            op.fail("not now")
        with pytest.raises(Refused), client.op("write", 4) as op:
            refuse(op)
        with client.op("write", 5) as op:
            op.unknown("timeout")
        with client.op("write", 6):
            pass
    assert told(path)[1::2] == [
        ("info", 0, "write", 1),
        ("fail", 1, "write", 2),  # Another process: the one before may still be at it.
        ("fail", 1, "write", 3),
        ("fail", 1, "write", 4),
        ("info", 1, "write", 5),
        ("ok", 2, "write", 6),
    ]
    assert events(path)[1]["error"] == ["TimeoutError", "no answer"]
    assert events(path)[5]["error"] == ["not now"]


def test_a_read_without_a_value_is_no_observation(path: Path) -> None:
    with Recorder(path) as history:
        client = history.client()
        with pytest.raises(ValueError, match="the result of read is missing"), client.op("read"):
            pass
        with history.client().op("read") as op:
            op.value = None
    assert [kind for kind, *_ in told(path)] == ["invoke", "info", "invoke", "ok"]


def test_what_json_does_not_have_is_refused_and_never_half_written(path: Path) -> None:
    with Recorder(path) as history:
        client = history.client()
        with pytest.raises(TypeError), client.op("write", object()):
            pytest.fail("it must not begin")
        with pytest.raises(ValueError, match="JSON"), client.op("read") as op:
            op.value = float("nan")
    assert [kind for kind, *_ in told(path)] == ["invoke", "info"]


@pytest.mark.parametrize("f", ["write", "", None, 5, "\ud800"])
@pytest.mark.parametrize("key", [None, "x", 7, "\ud800"])
@pytest.mark.parametrize("value", [1, "\ud800", (1, {2: 3}), 10**30])
def test_what_is_accepted_can_be_read(path: Path, f: Any, key: Any, value: Any) -> None:
    with Recorder(path) as history:
        client = history.client()
        try:
            with client.op(f, value, key=key) as op:
                op.fail("\ud800")
        except (TypeError, ValueError):
            assert path.read_bytes() == b""
        else:
            assert [one.is_fail for one in read_history(path).operations] == [True]


def test_only_the_process_that_made_a_history_writes_it(
    path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with Recorder(path) as history:
        client = history.client()
        write_many(client, 1)
        monkeypatch.setattr(os, "getpid", lambda: 0)  # as after a fork
        with pytest.raises(RuntimeError, match="belongs to process"):
            write_many(client, 1)
    assert len(events(path)) == 2


def test_a_client_does_one_thing_at_a_time(path: Path) -> None:
    with Recorder(path) as history:
        client = history.client()
        busy = pytest.raises(RuntimeError, match="use one client per thread")
        with client.op("write", 1), busy, client.op("write", 2):
            pytest.fail("it must not begin")
    assert len(events(path)) == 2


def test_another_history_is_not_written_over(path: Path) -> None:
    path.write_text("precious\n")
    with pytest.raises(FileExistsError):
        Recorder(path)
    assert path.read_text() == "precious\n"


def test_nothing_is_recorded_after_the_end(path: Path) -> None:
    with Recorder(path) as history:
        client = history.client()
    history.close()
    with pytest.raises(ValueError, match="closed"), client.op("write", 1):
        pytest.fail("it must not begin")


def test_a_full_disk_leaves_whole_lines(path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    write, room = os.write, 150

    def write_what_fits(fd: int, data: bytes) -> int:
        nonlocal room
        if not room:
            raise OSError(28, "No space left on device")
        written = write(fd, data[:room])
        room -= written
        return written

    with Recorder(path) as history:
        client = history.client()
        with monkeypatch.context() as patch:
            patch.setattr(os, "write", write_what_fits)
            with pytest.raises(OSError, match="No space"):
                write_many(client, 10)
        with client.op("read") as op:
            op.value = 0
    kinds = told(path)
    assert kinds[-2:] == [("invoke", kinds[-1][1], "read", None), ("ok", kinds[-1][1], "read", 0)]
    assert labrys.checkers.read(path).operations


@pytest.mark.integration
def test_what_was_recorded_outlives_a_kill(path: Path) -> None:
    program = (
        "import sys\n"
        "from labrys.control.cli.recorder import Recorder\n"
        "client = Recorder(sys.argv[1]).client()\n"
        "with client.op('write', 1):\n"
        "    pass\n"
        "with client.op('write', 2):\n"
        "    print('now', flush=True)\n"
        "    sys.stdin.read()\n"
    )
    with subprocess.Popen(
        [sys.executable, "-c", program, str(path)], stdin=subprocess.PIPE, stdout=subprocess.PIPE
    ) as process:
        assert process.stdout is not None
        process.stdout.readline()
        process.send_signal(signal.SIGKILL)
    assert [kind for kind, *_ in told(path)] == ["invoke", "ok", "invoke"]


@settings(max_examples=20)
@given(st.lists(st.lists(st.sampled_from(["ok", "fail", "info"]), max_size=6), max_size=4))
def test_many_threads_make_a_history(outcomes: list[list[str]]) -> None:
    """Whatever becomes of the operations, what is written can be read, and each is there once."""
    import tempfile

    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder) / "history.jsonl"
        with Recorder(path) as history:

            def work(mine: list[str]) -> None:
                client = history.client()
                for number, outcome in enumerate(mine):
                    with client.op("write", number) as op:
                        if outcome != "ok":
                            op.end(outcome, [outcome])

            threads = [threading.Thread(target=work, args=(mine,)) for mine in outcomes]
            for thread in threads:
                thread.start()
            for thread in threads:
                thread.join()
        operations = labrys.checkers.read(path).operations if any(outcomes) else []
        ended = ["ok" if each.is_ok else "fail" if each.is_fail else "info" for each in operations]
        assert sorted(ended) == sorted(outcome for mine in outcomes for outcome in mine)


def test_what_is_recorded_can_be_judged(path: Path) -> None:
    with Recorder(path) as history:
        client = history.client()
        for value in (1, 2):
            with client.op("write", value):
                pass
        with client.op("read") as op:
            op.value = 1
    result = labrys.checkers.check(labrys.checkers.read(path), "register")
    assert result.verdict is Verdict.INVALID


def test_the_module_needs_python_alone() -> None:
    tree = ast.parse(Path(record.__file__).read_text())
    names = {
        alias.name if isinstance(node, ast.Import) else str(node.module)
        for node in ast.walk(tree)
        if isinstance(node, ast.Import | ast.ImportFrom)
        for alias in node.names
    }
    assert {name.partition(".")[0] for name in names} <= sys.stdlib_module_names


def test_the_command_puts_it_into_a_project_and_replaces_an_older_version(tmp_path: Path) -> None:
    place = tmp_path / "labrys_record.py"
    for older in ("", '"""Another text.\n\n    from labrys_record import Recorder\n"""\n'):
        if older:
            place.write_text(older)
        done = CliRunner().invoke(cli, ["record", str(tmp_path)])
        assert done.exit_code == 0, done.output
        assert str(place) in done.output
        assert place.read_text() == release_comment() + Path(record.__file__).read_text()


@pytest.mark.integration
@pytest.mark.parametrize("prepared", ["a file of somebody else's", "no folder"])
def test_the_command_refuses(tmp_path: Path, prepared: str) -> None:
    folder = tmp_path if prepared == "a file of somebody else's" else tmp_path / "nowhere"
    (tmp_path / "labrys_record.py").write_text("print('mine')\n")
    done = subprocess.run(
        [Path(sys.executable).parent / "labrys", "record", folder], capture_output=True, text=True
    )
    assert done.returncode == 2
    assert str(folder) in done.stderr
    assert (tmp_path / "labrys_record.py").read_text() == "print('mine')\n"


@pytest.mark.integration
def test_the_example_runs_and_is_in_the_page(tmp_path: Path) -> None:
    example = EXAMPLES / "test_record.py"
    assert f"](examples/{example.name})" in (EXAMPLES.parent / "histories.md").read_text()
    shutil.copy(example, tmp_path)
    shutil.copy(record.__file__, tmp_path / "labrys_record.py")
    environ = {**os.environ, "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}"}
    # In the usual folder it would have to remove the files of all earlier sessions on this machine.
    files = tmp_path / "files"
    done = subprocess.run(
        [sys.executable, "-m", "pytest", "-p", "no:cacheprovider", "--basetemp", files, tmp_path],
        capture_output=True,
        text=True,
        env=environ,
        cwd=tmp_path,
    )
    assert "1 passed, 1 xfailed" in done.stdout, done.stdout + done.stderr
    assert [*files.glob("*/history.jsonl")]
