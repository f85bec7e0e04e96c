"""The benchmark of determinism reads system options as `labrys test` does."""

import pytest
from benchmarks import simulated


@pytest.mark.parametrize(
    ("option", "problem"),
    [("fsync", "write KEY=VALUE"), ("snapshot-entries=true", "not True")],
)
def test_a_wrong_system_option_is_a_usage_error(monkeypatch, capsys, option, problem):
    words = ["pairs", "raftkv", "--system-option", option]
    monkeypatch.setattr("sys.argv", ["simulated", *words])
    with pytest.raises(SystemExit, match="2"):
        simulated.main()
    assert problem in capsys.readouterr().err
