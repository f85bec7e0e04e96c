"""`labrys suite` as a user starts it."""

import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

LABRYS = Path(sys.executable).with_name("labrys")
SHORT = "test: {env: sim, nodes: 3, rate: 50, time_limit: 2, fault_interval: 0.5}\n"
WRONG = "{name: wrong, bug: early-ack}"


class Suite:
    """A suite file in a folder of its own, and what became of it."""

    def __init__(self, folder: Path, text: str) -> None:
        self.file = folder / "short.yaml"
        self.file.write_text(text)
        self.runs_dir = folder / "runs"
        self.home = self.runs_dir / "suites" / "short"

    def argv(self, *words: str) -> list[str]:
        return [str(LABRYS), "suite", str(self.file), "--runs-dir", str(self.runs_dir), *words]

    def run(self, *words: str, **environ: str) -> "subprocess.CompletedProcess[str]":
        github = ("GITHUB_ACTIONS", "GITHUB_STEP_SUMMARY")
        clean = {name: value for name, value in os.environ.items() if name not in github}
        done = subprocess.run(
            self.argv("--jobs", "1", *words),
            capture_output=True,
            text=True,
            env={**clean, **environ},
            check=False,
        )
        assert "Traceback" not in done.stdout + done.stderr
        return done

    def summary(self) -> dict[str, Any]:
        found: dict[str, Any] = json.loads((self.home / "latest/summary.json").read_text())
        return found

    def owed(self) -> list[str]:
        found: list[str] = json.loads((self.home / "owed.json").read_text())["owed"]
        return found

    def kept(self) -> list[str]:
        return sorted(path.parents[1].name for path in self.runs_dir.glob("*/*Z-*/test.yaml"))
