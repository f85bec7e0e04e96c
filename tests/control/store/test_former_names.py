"""The name that an earlier release gave a suite's test still finds its newest run."""

import pytest

from labrys.control.errors import UsageError
from labrys.control.store.run_directory import find_run


def write(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


def store_run(folder, release):
    write(folder / "test.yaml", f"# labrys {release}, format 1\nseed: 1\n")
    write(folder / "history.jsonl", "")


@pytest.mark.parametrize(("release", "found"), [(None, "new"), ("0.3.0", "new"), ("0.4.0", "old")])
def test_a_former_name_finds_the_run_unless_a_test_has_that_name_today(release, found, tmp_path):
    write(tmp_path / "suites/s/20270102T000000Z-1/summary.json", '{"renamed": {"old": "new"}}')
    write(tmp_path / "suites/s/20270103T000000Z-1/summary.json", '{"ren')
    store_run(tmp_path / "new/20270102T000000Z-1", "0.4.0")
    if release:
        store_run(tmp_path / "old/20270101T000000Z-1", release)
    assert find_run("old", tmp_path).path.parent.name == found
    with pytest.raises(UsageError, match="no such run"):
        find_run("other", tmp_path)
