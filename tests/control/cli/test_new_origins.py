"""A generated job installs labrys and the user's drivers from where they came."""

import json
import subprocess
from importlib.metadata import Distribution, version
from pathlib import Path
from typing import Any

import pytest
import yaml
from tests.ci_runner import commit_all, git

from labrys.control.cli.new.ci import job as new_ci
from labrys.control.cli.new.ci.origins import Origin, origin_of
from labrys.control.cli.new.ci.python_packages import packages_for
from labrys.control.cli.new.ci.sources import Sources

pytestmark = pytest.mark.integration

GIT = {"vcs_info": {"vcs": "git", "commit_id": "abc"}}


def installed(folder: Path, **record: Any) -> Distribution:
    (info := folder / "labrys.dist-info").mkdir(exist_ok=True)
    if record:
        (info / "direct_url.json").write_text(json.dumps(record))
    return Distribution.at(info)


def origin(folder: Path, **record: Any) -> Origin:
    found = origin_of(installed(folder, **record), folder / "project")
    assert found is not None
    return found


@pytest.mark.parametrize(
    ("url", "more", "requirement", "is_private"),
    [
        ("https://host/l.git", GIT, "git+https://host/l.git@abc", False),
        ("https://ann:s3cret@host:8/l.git", GIT, "git+https://host:8/l.git@abc", True),
        ("https://s3cret@host/l", GIT, "git+https://host/l@abc", True),
        ("ssh://git:s3cret@host/l", GIT, "git+ssh://git@host/l@abc", True),
        ("https://h/l", {**GIT, "subdirectory": "p"}, "git+https://h/l@abc#subdirectory=p", False),
        ("https://host/l.whl?token=s3cret", {"archive_info": {}}, "https://host/l.whl", True),
    ],
)
def test_a_url_is_kept_without_its_credentials(
    tmp_path: Path, url: str, more: dict[str, Any], requirement: str, is_private: bool
) -> None:
    found = origin(tmp_path, url=url, **more)
    assert (found.requirement, found.doubt is not None) == (requirement, is_private)
    assert "s3cret" not in repr(found)


def test_a_wheel_is_copied_unless_a_clone_has_it(tmp_path: Path) -> None:
    (tmp_path / "project/dist").mkdir(parents=True)
    (tmp_path / "project/.gitignore").write_text("dist")
    git(tmp_path / "project", "init")
    for place in ("project", "project/dist", "."):
        (wheel := tmp_path / place / "l 1.whl").touch()
        expected = (
            Origin("./l 1.whl") if place == "project" else Origin("./vendor/l 1.whl", None, wheel)
        )
        assert origin(tmp_path, url=wheel.as_uri(), archive_info={}) == expected


def test_a_checkout_stands_for_its_repository_if_that_has_the_same_code(tmp_path: Path) -> None:
    (checkout := tmp_path / "labrys").mkdir()
    (checkout / "setup.py").touch()
    commit = commit_all(checkout)
    git(checkout, "remote", "add", "origin", "https://ann:s3cret@host/l.git")
    record = {"url": checkout.as_uri(), "dir_info": {"editable": True}}
    not_pushed = origin(tmp_path, **record)
    assert not_pushed.requirement == str(checkout)
    assert "only on this machine" in str(not_pushed.doubt)
    git(checkout, "update-ref", "refs/remotes/origin/main", commit)
    assert origin(tmp_path, **record).requirement == f"git+https://host/l.git@{commit}"
    git(checkout, "remote", "set-url", "origin", "git@host:team/l.git")
    assert origin(tmp_path, **record).requirement == f"git+ssh://git@host/team/l.git@{commit}"
    (checkout / "setup.py").write_text("changed")
    assert origin(tmp_path, **record) == not_pushed


@pytest.mark.parametrize("record", [{}, {"url": "file:///gone/labrys.whl", "archive_info": {}}])
def test_without_an_origin_the_job_stops_and_asks_no_index(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, record: dict[str, Any]
) -> None:
    monkeypatch.setattr(new_ci, "distributions", lambda name: [installed(tmp_path, **record)])
    install = yaml.safe_load(new_ci.job("gitlab", None)[1])["labrys"]["script"][1]
    script = ["/bin/sh", "-c", f'pip() {{ echo "$@"; }}; {install}']
    unset = subprocess.run(script, capture_output=True, text=True, env={})
    assert (unset.stdout, "LABRYS_SOURCE: set it to" in unset.stderr) == ("", True)
    assert subprocess.check_output(script, env={"LABRYS_SOURCE": "a b"}) == b"install a b\n"


def test_drivers_are_what_the_files_import_beside_labrys(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("labrys.control.cli.new.ci.python_packages.other_sources", lambda _: [])
    (tmp_path / "db.py").write_text(
        "import json, requests, helper\nfrom labrys.system import Op\nPROGRAM = 'server.py'\n"
        "def client():\n    import absent_driver, listed_driver\n"
    )
    (tmp_path / "helper.py").write_text("import db\nfrom hypothesis.strategies import text")
    (tmp_path / "server.py").write_text("import xmlschema, pytest")
    (tmp_path / "requirements.txt").write_text("pytest>=8\nListed-Driver[fast]")
    found = packages_for((), Sources([tmp_path / "db.py"]).imported)
    assert found.origins == [
        Origin(f"{name}=={version(name)}") for name in ("hypothesis", "xmlschema")
    ]
    assert [doubt.split()[0] for doubt in found.doubts] == ["absent_driver"]
