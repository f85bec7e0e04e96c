"""The examples of docs/checkers.md run as they stand there."""

import contextlib
import io
import re
import subprocess
import sys
from pathlib import Path

import pytest
from tests.checkers.generate import as_history
from tests.checkers.oracle import Act

from labrys.checkers.catalogue import names
from labrys.checkers.history import encode_op
from labrys.checkers.transactions.levels import LEVELS
from labrys.checkers.verdict import EXIT_CODES, Verdict
from labrys.control.judging.failures.names import failures_of
from labrys.control.store.run_directory import find_run
from labrys.control.systems.example import mydb

_PAGE = (Path(__file__).resolve().parents[2] / "docs" / "checkers.md").read_text()
_EXAMPLES = re.findall(r"```python\n(.*?)```", _PAGE, re.DOTALL)


@pytest.mark.parametrize(("number", "printed"), [(0, "invalid not linearizable"), (1, "invalid")])
def test_example_runs(
    number: int, printed: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    acts = [Act("write", 1, 0, 1), Act("read", 2, 2, 3)]
    lines = [encode_op(op) + b"\n" for op in as_history(acts).ops]
    (tmp_path / "history.jsonl").write_bytes(b"".join(lines))
    monkeypatch.chdir(tmp_path)
    out = io.StringIO()
    with contextlib.redirect_stdout(out):
        exec(compile(_EXAMPLES[number], f"example {number}", "exec"), {"__name__": "example"})
    assert out.getvalue().startswith(printed)


def test_page_names_every_model_and_level() -> None:
    assert len(_EXAMPLES) == 4
    for name in names():
        assert f"`{name}`" in _PAGE, name
    for name in LEVELS:
        assert name in _PAGE or name.startswith("strong-"), name


@pytest.mark.integration(needs="simulator")
@pytest.mark.parametrize(
    ("logged", "verdict", "failures"),
    [((), "unknown", []), ((3, 7), "valid", []), ((7, 3), "invalid", ["snapshots:old-snapshot"])],
)
def test_the_own_checker_judges_a_run_and_its_stored_copy(
    logged, verdict, failures, tmp_path, monkeypatch
):
    monkeypatch.chdir(tmp_path)
    printed = "".join(f'print("snapshot {index}", flush=True)\n' for index in logged)
    service = Path(mydb.__file__).with_name("mydb_service.py")
    Path(service.name).write_text(printed + service.read_text())
    checker, hook = _EXAMPLES[2:]
    system = (
        Path(mydb.__file__).read_text().replace("    def install(", f"{hook}\n    def install(")
    )
    Path("db.py").write_text(f"{checker}\n{system}")
    flags = ["--env", "sim", "--nodes", "1", "--time-limit", "2", "--rate", "20", "--seed", "1"]
    for words in (["test", "--system", "./db.py", *flags], ["check", "latest"]):
        done = subprocess.run([sys.executable, "-m", "labrys", *words], capture_output=True)
        assert done.returncode == EXIT_CODES[Verdict(verdict)], done
    results = find_run("latest", Path("runs")).stored_results()
    assert results.checkers["snapshots"].verdict == verdict
    assert [each.name for each in failures_of(results)] == failures
