"""A generated job works from a subfolder, with the test's variables and with private packages."""

import json
import os
from pathlib import Path

import pytest
from click.testing import CliRunner
from tests import actionlint
from tests.ci_runner import Runner, commit_all
from tests.control.cli.test_new_ci import SHORT, WORKFLOWS
from tests.control.cli.test_new_installs import SYSTEM, install, write

from labrys.control.cli.main import cli
from labrys.control.cli.new.ci import indexes
from labrys.control.cli.new.ci import job as new_ci
from labrys.control.cli.new.ci.programs import programs_for
from labrys.control.cli.new.ci.python_packages import packages_for
from labrys.control.cli.new.ci.trial import Trial, try_out
from labrys.control.errors import UsageError

pytestmark = pytest.mark.integration

SECRET = "q7Zr4Lm9Xw2Kp8Vt"
INDEX = f"https://me:{SECRET}@packages.example/simple"


@pytest.fixture(autouse=True)
def top(tmp_path, monkeypatch):
    """A repository whose subfolder is the current one, on a machine that only knows PyPI."""
    (project := tmp_path / "shop/backend").mkdir(parents=True)
    commit_all(project.parent)
    monkeypatch.chdir(project)
    for name in [name for name in os.environ if name.startswith(("PIP_", "UV_"))]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("PIP_CONFIG_FILE", os.devnull)
    monkeypatch.setattr(indexes, "_config_folders", list)
    monkeypatch.setattr(new_ci, "try_out", lambda specs: Trial(set(), ()))
    return project.parent


@pytest.fixture
def site(tmp_path, monkeypatch):
    (folder := tmp_path / "env/site-packages").mkdir(parents=True)
    monkeypatch.syspath_prepend(folder)
    return folder


def new(*words):
    done = CliRunner().invoke(cli, ["new", *words], catch_exceptions=False)
    assert done.exit_code == 0, done.output
    assert SECRET not in done.output
    return done.output


def write_system(setting="", in_client="", command="['true']"):
    text = SYSTEM.format(command=command, setting=setting, in_client=in_client)
    write(Path("shop.py"), f"import os{text}")


@pytest.mark.parametrize("service", new_ci.FILES)
def test_the_job_of_a_subfolder_runs_there_and_remembers_its_nights(top, service):
    write(Path("labrys-nightly.yaml"), f"include: [{SHORT}name: short, seed: 1}}]")
    assert f"wrote      ../{new_ci.FILES[service][0]}" in new("--ci", service)
    with pytest.raises(UsageError, match="already exists"):
        new("--ci", service)
    runner = Runner(service, top)
    first, commit, second = runner.night(), commit_all(top), runner.night()
    assert (first.code, second.code) == (0, 0), first.log + second.log
    before, now = (json.loads(night.file("summary.json")) for night in (first, second))
    assert (now["commit"], now["dirty"], now["repository"]) == (commit, False, "..")
    assert before["commit"][:10] in second.file("index.html")
    assert all(second.reports.values())


def test_a_folder_that_a_job_cannot_name_is_refused(top):
    with pytest.raises(UsageError, match="cannot name the folder"):
        new("db", "--ci", "github", "--into", "a*")
    assert not [*Path().iterdir()]


def test_the_job_needs_no_key_of_this_machine(top, tmp_path_factory, monkeypatch):
    state = tmp_path_factory.mktemp("state")
    monkeypatch.setenv("XDG_STATE_HOME", str(state))
    assert programs_for([write(state / "labrys/run-key")]).doubts == []
    assert programs_for([write(state / "other")]).doubts != []


def test_the_job_has_the_whole_repository(top, site):
    assert programs_for([write(top / "schema.sql"), top / ".git/HEAD"]).doubts == []
    used = install(site, "common", "common.py", url=write(top / "common/x.py").parent.as_uri())
    (origin,) = packages_for([used], ()).origins
    assert (origin.requirement, origin.doubt) == ("./../common", None)


@pytest.mark.integration(needs="simulator")
def test_the_variables_that_a_test_reads_are_named(monkeypatch):
    monkeypatch.setattr(new_ci, "try_out", try_out)
    for name in ("CLIENT", "LOAD", "LATER", "START", "UNREAD"):
        monkeypatch.setenv(f"SHOP_{name}", SECRET)
    write_system(
        "_seen = os.environ['shop_load'.upper()], os.getenv('PATH')",
        "os.getenv('shop_client'.upper()) or os.getenv('SHOP_LATER') or os.getenv('SHOP_UNSET')",
        "dict(os.environ) and os.getenv('shop_start'.upper()) "
        "and [self.python(node), '-m', 'http.server']",
    )
    said = new("shop", "--ci", "github")
    assert "reads SHOP_CLIENT, SHOP_LATER, SHOP_LOAD, SHOP_START from" in said, said
    assert ".git/" not in said


@pytest.mark.parametrize("service", new_ci.FILES)
def test_the_job_gets_its_secrets_and_never_asks_pypi_for_a_private_name(top, site, service):
    install(site, "inhouse", "inhouse.py")
    write(Path("requirements.txt"), "another")
    write_system(in_client="import inhouse; os.environ['SHOP_TOKEN'], os.getenv('SHOP_MODE')")
    with pytest.MonkeyPatch.context() as patch:
        for name in ("PIP_EXTRA_INDEX_URL", "SHOP_TOKEN", "SHOP_MODE"):
            patch.setenv(name, INDEX)
        assert "Set the CI secret LABRYS_INDEX_URL" in new("shop", "--ci", service)
    job = top / new_ci.FILES[service][0]
    assert SECRET not in job.read_text()
    text = job.read_text().replace("labrys suite", "echo got $SHOP_TOKEN ${SHOP_MODE-unset}")
    job.write_text(text.replace("labrys doctor", "true"))
    runner = Runner(service, top)
    night = runner.night()
    assert (night.code != 0, "LABRYS_INDEX_URL: set it" in night.log) == (True, True)
    assert (night.folder / "noted").read_text() == f"pip install {new_ci.source()}\n"
    runner.secrets = {"LABRYS_INDEX_URL": "own", "SHOP_TOKEN": "token"}
    night = runner.night()
    assert "got token unset" in night.log
    assert (night.folder / "noted").read_text().splitlines()[1:] == [
        "pip install --index-url own inhouse==1.0",
        "pip install --index-url own -r requirements.txt",
    ]


@pytest.mark.parametrize(
    ("file", "text"),
    [
        ("pip.conf", "[install]\nextra_index_url =\n  URL"),
        ("../uv.toml", "[[index]]\nurl = 'URL'"),
        ("pyproject.toml", "[tool.uv.pip]\nindex-url = 'URL'"),
        ("pyproject.toml", "[[tool.poetry.source]]\nurl = 'URL'"),
        ("requirements.txt", "--find-links=URL"),
    ],
)
def test_any_configured_source_but_pypi_may_be_private(monkeypatch, file, text):
    if file == "pip.conf":
        monkeypatch.setenv("PIP_CONFIG_FILE", file)
    counts = []
    for url in ("https://pypi.org/simple/", INDEX):
        write(Path(file), text.replace("URL", url))
        counts.append(len(indexes.other_sources(Path("requirements.txt"))))
    assert counts[1] == counts[0] + 1


def test_packages_from_a_folder_are_copied_with_their_dependencies(site, tmp_path, monkeypatch):
    used = [
        install(site, "in_house", "in_house.py", requires="Requires-Dist: base"),
        install(site, "public", "public.py"),
    ]
    install(site, "base", "base.py")
    assert packages_for(used, ()).doubts == []
    files = ["base-1.0.tar.gz", "in_house-1.0-py3-none-any.whl", "public-1.0.1.tar.gz"]
    copies = [write(tmp_path / "wheels" / name) for name in files]
    monkeypatch.setenv("UV_FIND_LINKS", str(tmp_path / "wheels"))
    found = packages_for(used, ())
    assert [origin.copy_of for origin in found.origins] == [*copies[:2], None]
    assert "asks PyPI for public==1.0, so" in found.doubts[0]
    assert not found.needs_own_index


@pytest.mark.parametrize("workflow", sorted(WORKFLOWS.glob("*.yaml")), ids=lambda path: path.name)
def test_actionlint_accepts_our_workflows(workflow):
    assert actionlint.complaints(workflow) == ""


def test_actionlint_accepts_the_generated_workflows():
    needs = new_ci._Needs(
        [new_ci._UNKNOWN],
        True,
        images=["db"],
        variables=["A", "B"],
        has_own_index=True,
        folder="a b/c",
    )
    path, full = new_ci.job_with("github", Path("suite.yaml"), needs)
    assert "LABRYS_SOURCE: ${{ secrets.LABRYS_SOURCE }}" in full
    for text in (full, new_ci.job("github", None)[1]):
        assert actionlint.complaints(write(path, text)) == ""
    assert "secret" in actionlint.complaints(write(path, full.replace("secrets.A", "secret.A")))
