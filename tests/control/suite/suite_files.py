"""Reads suite files."""

from pathlib import Path

import pytest

from labrys.control.errors import UsageError
from labrys.control.suite.cells import Suite, read_suite

ROOT = Path(__file__).parents[3]


def read(tmp_path: Path, text: str) -> Suite:
    (tmp_path / "some.yaml").write_text(text)
    return read_suite(tmp_path / "some.yaml")


def refused(tmp_path: Path, text: str) -> str:
    with pytest.raises(UsageError) as caught:
        read(tmp_path, text)
    assert caught.value.exit_code == 2
    message = str(caught.value)
    assert message.startswith(str(tmp_path / "some.yaml"))
    return message.removeprefix(str(tmp_path / "some.yaml")).removeprefix(":")
