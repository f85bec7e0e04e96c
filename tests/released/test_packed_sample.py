"""Every command reads version 1 of a compressed history as it reads the plain one.

`packed-1/` has the history of a stored run twice: finished, and as a SIGKILL leaves it.
"""

import shutil
from pathlib import Path

import pytest
from tests.released.stored import STORED

from labrys.checkers.long import long_history
from labrys.control.cli.main import main

HERE = Path(__file__).parent
(PLAIN,) = STORED.glob("2209df6/results/lost-write/2*")


@pytest.fixture
def labrys(capsys):
    def run(command):
        try:
            code = main(command.split())
        except SystemExit as ended:
            code = ended.code
        return code or 0, "".join(capsys.readouterr())

    return run


def pack(state):
    Path("run/history.jsonl").unlink()
    shutil.copytree(HERE / "packed-1" / state, "run", dirs_exist_ok=True)


@pytest.fixture(autouse=True)
def _run(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    shutil.copytree(PLAIN, "run")


@pytest.mark.integration
@pytest.mark.parametrize("state", ["finished", "killed"])
def test_commands_print_the_same(labrys, state):
    commands = ["check run", "show run", "compare run run", "export run --format edn"]
    expected = [*map(labrys, commands)]
    assert [code for code, _ in expected] == [1, 0, 0, 0]
    pack(state)
    assert [*map(labrys, commands)] == expected
    for name in ("history.jsonl", "history.jsonl.gz"):
        assert labrys(f"check run/{name} --workload register")[0] == 1


@pytest.mark.parametrize(
    "filters", ["--key k1 --json", "--process nemesis", "--around 300 --f cas", "--from 2 --to 3"]
)
def test_a_long_history_is_filtered_as_a_short_one(labrys, filters, monkeypatch):
    expected = labrys(f"history run {filters}")
    pack("killed")
    monkeypatch.setattr(long_history, "LONG_BYTES", 0)
    assert labrys(f"history run {filters}") == expected


@pytest.mark.parametrize("command", ["check run", "history run", "export run --format edn"])
def test_a_missing_tail_is_an_error(labrys, command):
    pack("killed")
    Path("run/history.jsonl.tail").unlink()
    code, output = labrys(command)
    assert code == 2
    assert "is cut off, or history.jsonl.tail beside it is missing" in output
