"""The nightly jobs that `labrys new --ci` writes are what GitHub and GitLab accept."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

from labrys.control.commands.cli import main
from labrys.control.commands.new_ci import FILES

WORKFLOWS = Path(__file__).parents[3] / ".github/workflows"
BIN = Path(sys.executable).parent


@pytest.mark.slow
@pytest.mark.parametrize("name", ["mydb", None])
@pytest.mark.parametrize(
    ("service", "schema"), [("github", "vendor.github-workflows"), ("gitlab", "vendor.gitlab-ci")]
)
def test_job_fits_the_schema(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, service: str, schema: str, name: str | None
) -> None:
    monkeypatch.chdir(tmp_path)
    with pytest.raises(SystemExit) as ended:
        main(("new", *([name] if name else []), "--ci", service))
    assert ended.value.code == 0
    path = FILES[service][0]
    assert ("--system ./mydb.py" in path.read_text()) is (name is not None)
    command = [BIN / "check-jsonschema", "--builtin-schema", schema, path]
    checked = subprocess.run(command, capture_output=True, text=True, check=False)
    assert checked.returncode == 0, checked.stdout + checked.stderr
    if service == "github":
        ours = "".join(file.read_text() for file in WORKFLOWS.glob("*.yaml"))
        used = re.findall(r"uses: (.*)", path.read_text())
        assert [action for action in used if action not in ours] == [], "older than ours"
        done = subprocess.run([BIN / "zizmor", "--quiet", "--offline", path], check=False)
        assert done.returncode == 0
