"""Runs the job that `labrys new --ci` wrote, as GitHub or GitLab would: in a fresh clone."""

import os
import shutil
import subprocess
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

import yaml

from labrys.control.cli.new.ci.job import FILES

BIN = Path(sys.executable).parent
_NOTE = 'echo "$(basename "$0") $*" >> "$NOTED"'
_OF_THE_MACHINE = {"sudo": _NOTE, "apt-get": _NOTE}
_INSTALLERS = {"pip": _NOTE, "python3": 'mkdir -p "$4/bin" && : > "$4/bin/activate"'}


def git(folder: Path, *words: str) -> str:
    who = ("-c", "user.name=test", "-c", "user.email=test@example.org")
    done = subprocess.run(["git", "-C", folder, *who, *words], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return done.stdout.strip()


def commit_all(folder: Path) -> str:
    git(folder, "init")
    git(folder, "add", ".")
    git(folder, "commit", "--no-gpg-sign", "--allow-empty", "-m", "all")
    return git(folder, "rev-parse", "HEAD")


class Runner:
    """A CI service with its cache.

    Commands that would change this machine are only noted. So is `pip`, unless `installs`.
    """

    effort = "--time-budget 15s --shrink 1s"
    """This replaces the time that a job spends on its suite, most of it on a hunt."""

    def __init__(self, service: str, project: Path, *, installs: bool = False) -> None:
        self._service = service
        self._project = project
        self._home = project.with_name("ci")
        self._number = 0
        self.secrets: dict[str, str] = {}
        self._path = [self._home / "bin", *([] if installs else [BIN])]
        self._path[0].mkdir(parents=True)
        for name, script in (_OF_THE_MACHINE | ({} if installs else _INSTALLERS)).items():
            (self._path[0] / name).write_text(f"#!/bin/sh\n{script}\n")
            (self._path[0] / name).chmod(0o755)
        commit_all(project)

    def night(self) -> "Night":
        """Run the job in a clone of its own, which is removed afterwards."""
        self._number += 1
        night = Night(self._home / f"night-{self._number}")
        clone = night.folder / "clone"
        git(self._home, "clone", str(self._project), str(clone))
        job = yaml.safe_load((clone / FILES[self._service][0]).read_text())
        if self._service == "github":
            self._github(job["jobs"]["labrys"], clone, night)
        else:
            self._gitlab(job["labrys"], clone, night)
        shutil.rmtree(clone)
        return night

    def _github(self, job: dict[str, Any], clone: Path, night: "Night") -> None:
        environ = {
            "GITHUB_ACTIONS": "true",
            "GITHUB_RUN_NUMBER": str(self._number),
            "GITHUB_STEP_SUMMARY": str(night.folder / "summary.md"),
        }
        folder = clone / job.get("defaults", {}).get("run", {}).get("working-directory", "")
        for step in job["steps"]:
            if night.code and step.get("if") != "always()":
                continue
            action = step.get("uses", "").partition("@")[0]
            paths = step.get("with", {}).get("path", "").split()
            if "run" in step:
                secrets = {
                    name: self.secrets.get(value.strip("${ }").removeprefix("secrets."), "")
                    for name, value in step.get("env", {}).items()
                }
                self._shell(step["run"], folder, night, environ | secrets)
            elif action == "actions/cache/restore":
                _copy(self._home / "cache", paths, clone)
            elif action == "actions/cache/save":
                _copy(clone, paths, self._home / "cache")
            elif action == "actions/upload-artifact":
                (archive,) = _files(clone, paths)
                night.artifact.mkdir()
                subprocess.run(["tar", "-xzf", archive, "-C", night.artifact], check=True)

    def _gitlab(self, job: dict[str, Any], clone: Path, night: "Night") -> None:
        environ = {
            "CI_PIPELINE_IID": str(self._number),
            "CI_JOB_URL": "https://gitlab.example/shop/-/jobs/1",
            "CI_PROJECT_DIR": str(clone),
        }
        _copy(self._home / "cache", job["cache"]["paths"], clone)
        self._shell("\n".join(job["script"]), clone, night, environ | self.secrets)
        if not night.code or job["cache"].get("when") == "always":
            _copy(clone, job["cache"]["paths"], self._home / "cache")
        _copy(clone, job["artifacts"]["paths"], night.artifact)
        for kind, pattern in job["artifacts"]["reports"].items():
            night.reports[kind] = [file.read_text() for file in clone.glob(pattern)]

    def _shell(self, script: str, clone: Path, night: "Night", environ: dict[str, str]) -> None:
        script = script.replace("--time-budget 45m --shrink 10m", self.effort)
        own = ("GITHUB_", "CI_", "PYTHONPATH")
        clean = {name: value for name, value in os.environ.items() if not name.startswith(own)}
        path = os.pathsep.join([*map(str, self._path), os.environ["PATH"]])
        done = subprocess.run(
            ["bash", "-eo", "pipefail", "-c", script],
            cwd=clone,
            env={**clean, **environ, "PATH": path, "NOTED": str(night.folder / "noted")},
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        night.log += done.stdout
        night.code = night.code or done.returncode


class Night:
    """What is left of a job."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.artifact = folder / "artifact"
        """It has the folder `runs`."""
        self.code = 0
        self.log = ""
        self.reports: dict[str, list[str]] = {}

    def file(self, name: str) -> str:
        """Return a file of tonight's suite."""
        return max(self.artifact.glob(f"**/runs/suites/*/*Z-*/{name}")).read_text()


def _copy(source: Path, patterns: Iterable[str], target: Path) -> None:
    for file in _files(source, patterns):
        copy = target / file.relative_to(source)
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(file, copy)  # as in an archive of a CI service, without its mode


def _files(folder: Path, patterns: Iterable[str]) -> Iterator[Path]:
    for pattern in patterns:
        found = folder.glob(f"{pattern}**/*" if pattern.endswith("/") else pattern)
        yield from (path for path in found if path.is_file())
