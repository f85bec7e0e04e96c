"""History files can be inspected like runs."""

from pathlib import Path

import click
import pytest
from click.testing import CliRunner

from labrys.control.commands.export import export
from labrys.control.commands.history import history
from labrys.control.commands.show import show

DATED = """client,op,key,value,start,end,status
1,put,x,1,2026-01-01T10:00:00.000,2026-01-01T10:00:00.100,ok
2,put,x,2,2026-01-01T10:00:00.200,2026-01-01T10:00:00.300,ok
3,get,x,1,2026-01-01T10:00:00.400,2026-01-01T10:00:00.500,ok
"""
UNTIMED = """{:process 0 :type :invoke :f :write :value 1} {:process 0 :type :ok :f :write :value 1}
{:process 1 :type :invoke :f :read :value nil} {:process 1 :type :ok :f :read :value 2}
"""


def output(command: click.Command, *words: object) -> str:
    result = CliRunner().invoke(command, [*map(str, words)], catch_exceptions=False)
    assert result.exit_code == 0, result.output
    return result.output


@pytest.mark.parametrize(("text", "model"), [(DATED, "kv"), (UNTIMED, "cas-register")])
def test_file_is_explained_and_nothing_is_written(tmp_path: Path, text: str, model: str) -> None:
    file = tmp_path / "recorded"
    file.write_text(text)
    shown = output(show, file, "--model", model)
    assert "INVALID" in shown
    assert "anomaly of" in shown
    assert f"labrys check {file} --model {model}" in shown
    assert "not checked" in output(show, file)
    assert "invoke" in output(history, file)
    assert "invalid: recorded" in output(export, file, "--format", "html", "--model", model)
    assert list(tmp_path.iterdir()) == [file]


def test_dates_are_printed_as_dates(tmp_path: Path) -> None:
    file = tmp_path / "log.csv"
    file.write_text(DATED)
    assert "read 1 at 2026-01-01T10:00:00.500Z" in output(show, file, "--model", "kv")
    assert "2026-01-01T10:00:00.500Z" in output(history, file)


def test_ticks_keep_their_digits(tmp_path: Path) -> None:
    file = tmp_path / "ticks.jsonl"
    file.write_text('{"type": "invoke", "process": 0, "f": "read", "time": 45}\n')
    assert "0.000000045" in output(history, file)
