"""Where an installed package came from, so that a CI job installs the same.

pip and uv record that in `direct_url.json` (PEP 610), unless the package is from an index.
"""

import json
import os
import re
import subprocess
from importlib.metadata import Distribution
from pathlib import Path
from typing import Any, Final
from urllib.parse import unquote, urlsplit

import msgspec

from labrys.control.spec.project.tested import checkout_around

_VENDOR: Final = Path("vendor")
_LIKE_SCP: Final = re.compile(r"([\w.-]+@[\w.-]+):(.+)")
_NETWORK: Final = ("http", "https", "ssh", "git")


class Origin(msgspec.Struct, frozen=True):
    """How a job gets a package."""

    requirement: str
    """The argument of `pip install`, in the folder of the project. It has no credentials."""
    doubt: str | None = None
    """Why the job may fail to get it, and what to do."""
    copy_of: Path | None = None
    """A file that has to be copied into the project, to the path `requirement`."""


def origin_of(package: Distribution, project: Path) -> Origin | None:
    """Return where a package came from; None if from an index, or from a file that is gone."""
    try:
        record: dict[str, Any] = json.loads(package.read_text("direct_url.json") or "{}")
        url = urlsplit(record["url"])
    except (ValueError, KeyError, TypeError):
        return None
    inside = record.get("subdirectory", "")
    vcs = record.get("vcs_info")
    if url.scheme != "file":
        return _remote(record["url"], inside, vcs)
    path = Path(unquote(url.path))
    if vcs is not None:
        published = _published(path, vcs["commit_id"], inside)
        local = _remote(record["url"], inside, vcs).requirement
        return published or Origin(local, _only_here(path))
    path /= inside
    return origin_at(path, project) if path.exists() else None


def origin_at(path: Path, project: Path) -> Origin:
    """Return how a job gets the package in a file or folder of this machine."""
    if _is_cloned_with(path, project):
        return Origin(f"./{os.path.relpath(path.resolve(), project.resolve())}")
    if path.is_file():
        return Origin(f"./{_VENDOR / path.name}", copy_of=path)
    return _of_folder(path)


def top_of(project: Path) -> Path:
    """Return the folder that a job clones: the repository around a project, or else the project."""
    return checkout_around(project.resolve()) or project.resolve()


def _remote(url: str, inside: str, vcs: dict[str, str] | None) -> Origin:
    parts = urlsplit(url)
    is_ssh = parts.scheme == "ssh"
    user = f"{parts.username}@" if is_ssh and parts.username else ""  # as in git@, no secret
    bare = f"{parts.scheme}://{user}{parts.netloc.rpartition('@')[2]}{parts.path}"
    requirement = bare if vcs is None else f"{vcs['vcs']}+{bare}@{vcs['commit_id']}"
    is_private = is_ssh or "@" in parts.netloc or bool(parts.query)
    doubt = f"the CI job has no credentials for {bare}; add them as a CI secret"
    return Origin(
        f"{requirement}#subdirectory={inside}" if inside else requirement,
        doubt if is_private else None,
    )


def _of_folder(folder: Path) -> Origin:
    commit = _git(folder, "rev-parse", "HEAD")
    is_tracked = bool(_git(folder, "ls-files", "pyproject.toml", "setup.py"))
    inside = _git(folder, "rev-parse", "--show-prefix").rstrip("/")
    published = _published(folder, commit, inside) if commit and is_tracked else None
    if published is None or _git(folder, "status", "--porcelain", "--untracked-files=no", "."):
        return Origin(str(folder), _only_here(folder))
    return published


def _published(checkout: Path, commit: str, inside: str) -> Origin | None:
    """Return the commit in the repository that a checkout was cloned from, if it is there."""
    url = _git(checkout, "config", "remote.origin.url")
    if found := _LIKE_SCP.fullmatch(url):
        url = f"ssh://{found[1]}/{found[2].lstrip('/')}"
    is_pushed = _git(checkout, "branch", "--remotes", "--contains", commit, "--list", "origin/*")
    if urlsplit(url).scheme not in _NETWORK or not is_pushed:
        return None
    return _remote(url, inside, {"vcs": "git", "commit_id": commit})


def _only_here(folder: Path) -> str:
    return (
        f"{folder} is only on this machine. Unless your CI runs here, run "
        f"`pip wheel --no-deps -w {_VENDOR} {folder}`, commit the wheel, and replace {folder} in "
        "the job's `pip install` line with the wheel's path"
    )


def _is_cloned_with(path: Path, project: Path) -> bool:
    is_inside = path.resolve().is_relative_to(top_of(project))
    return is_inside and not _git(project, "check-ignore", str(path.resolve()))


def _git(folder: Path, *words: str) -> str:
    """Return what git prints; nothing if it fails, as outside of a repository."""
    try:
        done = subprocess.run(["git", "-C", folder, *words], capture_output=True, text=True)
    except OSError:
        return ""
    return "" if done.returncode else done.stdout.strip()
