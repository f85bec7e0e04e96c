"""Pipes are files like any other, and what is not UTF-8 is refused with its line."""

import os
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from tests.control.judging.flags import reading

from labrys.control.base.given_file import given_file
from labrys.control.errors import UsageError
from labrys.control.judging.offline.check import check_paths
from labrys.control.scenario.plans import read_plan
from labrys.control.spec.yaml_file import YamlFile

HISTORY = b"""\
{"type":"invoke","process":0,"f":"write","value":1}
{"type":"ok","process":0,"f":"write","value":1}
{"type":"invoke","process":0,"f":"read"}
{"type":"ok","process":0,"f":"read","value":1}
"""


@pytest.fixture
def pipe() -> Iterator[Callable[[bytes], str]]:
    """Return the name of a pipe with this content, as `<(command)` gives it."""
    ends: list[int] = []

    def filled(content: bytes) -> str:
        read_end, write_end = os.pipe()
        ends.append(read_end)
        os.write(write_end, content)
        os.close(write_end)
        return f"/dev/fd/{read_end}"

    yield filled
    for end in ends:
        os.close(end)


def test_history_is_read_from_a_pipe(
    pipe: Callable[[bytes], str], tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    name = pipe(HISTORY)
    assert check_paths([name], tmp_path, reading(model="register"), as_json=False) == 0
    assert capsys.readouterr().out.startswith(f"{name}: VALID")
    name = pipe(HISTORY + b"{}\n")
    assert check_paths([name], tmp_path, reading(model="register"), as_json=False) == 2
    assert f"error: {name}:5: " in capsys.readouterr().err


def test_spec_and_plan_are_read_from_a_pipe(pipe: Callable[[bytes], str], tmp_path: Path) -> None:
    assert YamlFile(Path(pipe(b"seed: 1")), "spec").content == {"seed": 1}
    plan = read_plan(pipe(b"[{at_s: 1, hold_s: 1, kind: kill}]"), tmp_path)
    assert [fault["kind"] for fault in plan] == ["kill"]
    assert given_file("-") == Path("/dev/stdin")


def test_text_that_is_not_utf_8_is_refused_with_its_line(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    spec, history = tmp_path / "spec.yaml", tmp_path / "history.jsonl"
    spec.write_bytes("env: sim\nname: café".encode("latin-1"))
    with pytest.raises(UsageError, match=r"spec\.yaml:2: not UTF-8: save the file as UTF-8"):
        YamlFile(spec, "spec")
    history.write_bytes(HISTORY + '{"type":"invoke","process":0,"f":"é"}\n'.encode("latin-1"))
    assert check_paths([str(history)], tmp_path, reading(model="register"), as_json=False) == 2
    assert "history.jsonl:5: not UTF-8: save the file as UTF-8" in capsys.readouterr().err
