"""The nightly jobs that `labrys new --ci` writes are accepted, and run in a fresh clone."""

import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import xml.etree.ElementTree as ET
from itertools import pairwise
from pathlib import Path
from zipfile import ZipFile

import pytest
import yaml
from tests.ci_runner import BIN, Runner, git

from labrys.control.cli.main import main
from labrys.control.cli.new.ci import job as new_ci
from labrys.control.cli.new.ci.job import FILES
from labrys.control.cli.new.ci.trial import Trial, try_out
from labrys.control.environments.docker.containers import compose, from_image
from labrys.control.suite.cells import read_suite
from labrys.node.storage.version import RELEASE

pytestmark = pytest.mark.integration

ROOT = Path(__file__).parents[3]
WORKFLOWS = ROOT / ".github/workflows"
DATA_DIR = "def data_dir(self, node): return self.home(node) + '/data'"
SHORT = "{env: sim, nodes: 3, rate: 50, time_limit: 2, fault_interval: 0.5, faults: partition, "


@pytest.fixture
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    (folder := tmp_path / "shop").mkdir()
    monkeypatch.chdir(folder)
    monkeypatch.setattr(compose, "command", lambda: None)
    monkeypatch.setattr(from_image, "ports", lambda image: [])
    monkeypatch.setattr(new_ci, "_is_built_here", lambda image: image == "mine")
    monkeypatch.setattr(new_ci, "try_out", lambda specs: Trial(set(), ()))
    return folder


def new(*words: str) -> int:
    with pytest.raises(SystemExit) as ended:
        main(("new", *words))
    return int(ended.value.code or 0)


@pytest.mark.parametrize(
    ("service", "schema"), [("github", "vendor.github-workflows"), ("gitlab", "vendor.gitlab-ci")]
)
def test_job_fits_the_schema(project: Path, service: str, schema: str) -> None:
    assert new("mydb", "--ci", service) == 0
    path = FILES[service][0]
    command = [BIN / "check-jsonschema", "--builtin-schema", schema, path]
    checked = subprocess.run(command, capture_output=True, text=True, check=False)
    assert checked.returncode == 0, checked.stdout + checked.stderr
    if service == "github":
        ours = "".join(file.read_text() for file in WORKFLOWS.glob("*.yaml"))
        used = re.findall(r"uses: (.*)", path.read_text())
        assert [action for action in used if action not in ours] == [], "older than ours"
        done = subprocess.run([BIN / "zizmor", "--quiet", "--offline", path], check=False)
        assert done.returncode == 0


@pytest.mark.parametrize(
    ("words", "system", "envs", "step"),
    [
        ((), "raftkv", {"sim", "docker"}, "the shell executor"),
        (("mydb",), "mydb.py", {"sim", "docker"}, "the shell executor"),
        (("shop", "--app"), "shop.py", {"sim", "netns"}, "doctor --quiet netns"),
        (("mydb", "--image", "mine"), "mydb.py", {"docker"}, "docker build --tag mine ."),
        (("mydb", "--compose", "db.yaml"), "mydb.py", {"containers"}, "the shell executor"),
    ],
)
def test_the_suite_of_the_job_tests_what_was_named(
    project: Path, words: tuple[str, ...], system: str, envs: set[str], step: str
) -> None:
    Path("Dockerfile").touch()
    Path("db.yaml").write_text("services: {a: {image: db}, b: {image: db}}")
    assert new(*words, "--ci", "gitlab") == 0
    job = Path(".gitlab-ci.yml").read_text()
    assert step in job
    (suite,) = re.findall(r"labrys suite (\S+)", job)
    assert str(project) not in job + Path(suite).read_text()
    specs = [cell.spec for cell in read_suite(Path(suite)).cells]
    assert {Path(spec.system).name for spec in specs} == {system}
    assert {spec.env for spec in specs} == envs
    assert all(len(file.read_text().splitlines()) <= 40 for file in project.glob("mydb.py"))
    written = [*project.glob("*.py"), *project.glob("*-nightly.yaml"), project / ".gitlab-ci.yml"]
    assert {file.read_text().count(f"# Written by labrys {RELEASE}.") for file in written} == {1}


@pytest.mark.parametrize("words", [(), ("mydb",)])
def test_the_suite_of_a_cluster_lets_faults_meet_and_hunts_in_docker(project, words):
    assert new(*words, "--ci", "github") == 0
    (suite,) = project.glob("*-nightly.yaml")
    meeting = [cell.spec for cell in read_suite(suite).cells if cell.spec.pivots]
    assert {spec.env for spec in meeting} == {"sim", "docker"}
    assert all({*spec.fault_kinds} == {"partition", "kill", "pause"} for spec in meeting)
    assert yaml.safe_load(suite.read_text())["hunt"]["env"] == "docker"


@pytest.mark.parametrize(
    ("words", "env", "preload", "faults"),
    [
        ((), "docker", 110_000, {"partition", "kill"}),
        (("mydb",), "docker", 110_000, {"partition", "kill"}),
        (("mydb", "--image", "mine"), "docker", 110_000, {"kill"}),
        (("mydb", "--compose", "db.yaml"), "containers", 110_000, {"partition", "kill"}),
        (("shop", "--app"), "netns", 0, {"kill"}),
    ],
)
def test_one_test_of_the_suite_runs_at_full_speed(project, words, env, preload, faults):
    Path("db.yaml").write_text("services: {a: {image: db}, b: {image: db}}")
    assert new(*words, "--ci", "github") == 0
    (suite,) = project.glob("*-nightly.yaml")
    (full,) = (cell.spec for cell in read_suite(suite).cells if cell.spec.rate == "max")
    assert (full.env, full.preload, {*full.fault_kinds}) == (env, preload, faults)


@pytest.mark.parametrize("service", FILES)
def test_a_job_has_a_place_for_the_build(project, service):
    assert new("mydb", "--ci", service) == 0
    text = re.sub(r"# (-.* make)\n", r"\1\n", FILES[service][0].read_text())
    job = yaml.safe_load(text).get("labrys") or yaml.safe_load(text)["jobs"]["labrys"]
    steps = job.get("script") or [step.get("run", "") for step in job["steps"]]
    assert steps[steps.index("make") + 1].startswith("labrys suite")


@pytest.mark.parametrize(("driver", "is_warned"), [("", False), ("import hypothesis\n", True)])
def test_what_nodes_in_docker_may_lack_is_said(project, capsys, driver, is_warned):
    assert new("mydb") == 0
    Path("mydb.py").write_text(Path("mydb.py").read_text() + driver)
    assert new("mydb", "--ci", "github") == 0
    assert ("change `docker` to `netns`" in capsys.readouterr().out) == is_warned


@pytest.mark.parametrize(
    ("members", "faults"),
    [
        ((), {"kill", "pause"}),
        ((DATA_DIR,), {"kill", "pause", "power"}),
        ((DATA_DIR, "survives_faults = ['pause']"), {"pause"}),
        ((DATA_DIR, "survives_faults = ['power']"), {"power"}),
    ],
)
def test_the_suite_has_the_faults_that_the_system_must_survive(project, members, faults):
    assert new("shop", "--app") == 0
    added = "\n    ".join(["only_nodes = 1", *members])
    without_data = Path("shop.py").read_text().replace("def data_dir", "def _unused")
    Path("store.py").write_text(without_data.replace("only_nodes = 1", added))
    assert new("store", "--ci", "github") == 0
    cells = read_suite(Path("store-nightly.yaml")).cells
    names = {cell.name for cell in cells} - {"full"}
    assert all(name.endswith("-1") for name in names), "a name has the number of nodes"
    specs = [cell.spec for cell in cells]
    assert {kind for spec in specs for kind in spec.fault_kinds} == faults
    assert all(spec.env == "sim" for spec in specs if "power" in spec.fault_kinds)


def test_what_a_compose_file_takes_from_this_machine_is_said(
    project: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("DB_KEY", "s3cret")
    Path("db.yaml").write_text("services: {a: {image: mine, command: '${DB_KEY}'}}")
    assert new("mydb", "--compose", "db.yaml", "--ci", "github") == 0
    said = capsys.readouterr().out
    assert "db.yaml takes DB_KEY from your environment" in said
    assert "mine is only on this machine" in said
    assert "s3cret" not in said + FILES["github"][0].read_text()


def test_the_suite_leaves_to_the_project_what_that_sets(project: Path) -> None:
    assert new("mydb", "--into", "db") == 0
    Path("db/labrys.yaml").write_text("{system: ./mydb.py, env: sim, time_limit: 5}")
    assert new("--ci", "github", "--into", "db") == 0
    suite = Path("db/labrys-nightly.yaml")
    content = yaml.safe_load(suite.read_text())
    assert content["test"] == {"patient_timeout": 15}
    assert list(content["matrix"]) == ["workload", "faults"]
    suite.write_text("matrix: {faults: [kill]}")
    assert new("--ci", "gitlab", "--into", "db") == 0
    assert suite.read_text() == "matrix: {faults: [kill]}"


@pytest.mark.parametrize(
    ("service", "step"), [("github", "apparmor_restrict"), ("gitlab", "privileged = true")]
)
def test_a_job_that_only_simulates_is_allowed_its_namespaces(project, service, step):
    assert new("mydb") == 0
    Path("labrys.yaml").write_text("{system: ./mydb.py, env: sim}")
    assert new("--ci", service) == 0
    assert step in FILES[service][0].read_text()


@pytest.mark.parametrize(
    ("words", "told"),
    [
        (("db", "--ci", "gitlab"), ".gitlab-ci.yml already exists"),
        (("client", "--ci", "github"), "or set `image`, or test with --compose FILE"),
        (("client", "--ci", "github", "--image", "db"), "client.py already exists; set `image`"),
        (
            ("--ci", "github", "--compose", "db.yaml"),
            "a name for the system under test is required",
        ),
        (("db", "--ci", "github", "--compose", "absent.yaml"), "absent.yaml"),
        (("db", "--image", "db", "--compose", "db.yaml"), "use only one of them"),
        (("db", "--image", 'a"b'), "is not a valid image name"),
    ],
)
def test_a_job_that_could_not_run_is_refused_and_nothing_is_written(
    project: Path, capsys: pytest.CaptureFixture[str], words: tuple[str, ...], told: str
) -> None:
    Path(".gitlab-ci.yml").touch()
    Path("client.py").write_text(
        "from labrys.system import ProcessSystem\nclass Db(ProcessSystem):\n"
        "    offers = frozenset({'get', 'put'})\n    def client(self, node, access): ...\n"
    )
    assert new(*words) == 2
    assert told in capsys.readouterr().err
    assert {path.name for path in project.iterdir()} == {".gitlab-ci.yml", "client.py"}


@pytest.mark.integration(needs="simulator")
@pytest.mark.parametrize("service", ["github", pytest.param("gitlab", marks=pytest.mark.nightly)])
def test_a_job_runs_in_a_fresh_clone(
    project: Path, service: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(new_ci, "try_out", try_out)
    defaults = "system_options: {strict: true}, workload: register}"
    Path("labrys.yaml").write_text(SHORT + defaults)
    assert new("mydb", "--ci", service) == 0
    night = Runner(service, project).night()
    assert night.code == 0, night.log
    assert f"pip install {new_ci.source()}\n" == (night.folder / "noted").read_text()
    assert "mydb, register, sim |" in night.file("summary.md")
    assert ET.fromstring(night.file("junit.xml")).find("testcase") is not None
    assert "regressions/*.yaml: matches no file yet" in night.log


def test_github_uploads_file_names_that_it_rejects_inside_an_archive(project: Path) -> None:
    path, text = new_ci.job("github", None)
    path.parent.mkdir(parents=True)
    failing_suite = "mkdir runs && touch runs/user:1 && false"
    path.write_text(text.replace("run: labrys ", f"run: {failing_suite} "))
    night = Runner("github", project).night()
    assert night.code == 1
    assert (night.artifact / "runs/user:1").is_file()


@pytest.mark.parametrize("workflow", sorted(WORKFLOWS.glob("*.yaml")), ids=lambda path: path.name)
def test_our_own_workflows_upload_only_packed_runs(workflow: Path) -> None:
    for job in yaml.safe_load(workflow.read_text())["jobs"].values():
        for before, step in pairwise(job["steps"]):
            if "upload-artifact" in step.get("uses", ""):
                assert step["with"]["path"] == "runs.tar.gz"
                assert (before["if"], "-czf runs.tar.gz runs" in before["run"]) == (
                    "always()",
                    True,
                )


def test_our_nightly_workflow_unpacks_each_shard_into_its_own_folder(tmp_path: Path) -> None:
    jobs = yaml.safe_load((WORKFLOWS / "nightly.yaml").read_text())["jobs"]
    pack, unpack = (
        next(step["run"] for step in jobs[job]["steps"] if "tar " in step.get("run", ""))
        for job in ("suite", "merge")
    )
    shards = [tmp_path / "shards" / name for name in ("shard-1", "shard-2")]
    for shard in shards:
        (shard / "runs/user:1").mkdir(parents=True)
        (shard / "runs/latest").symlink_to("user:1")
        subprocess.run(["sh", "-c", pack], cwd=shard, check=True)
        shutil.rmtree(shard / "runs")
    subprocess.run(["sh", "-c", unpack], cwd=tmp_path, env={"PATH": os.defpath}, check=True)
    for shard in shards:
        assert (shard / "runs/latest").resolve(strict=True) == shard / "runs/user:1"


@pytest.mark.nightly
@pytest.mark.timeout(900)
@pytest.mark.parametrize("service", FILES)
def test_a_bug_is_new_once_and_repeats_from_the_artifact(project: Path, service: str) -> None:
    Path("labrys.yaml").write_text(SHORT + "bug: early-ack, workload: register}")
    assert new("--ci", service) == 0
    runner = Runner(service, project)
    runner.effort = "--time-budget 3m --shrink 2m"
    first, second = runner.night(), runner.night()
    assert (first.code, second.code) == (1, 1), first.log + second.log
    assert "No earlier night to compare with" in first.log
    (bug,) = json.loads(second.file("summary.json"))["bugs"]
    assert (bug["is_new"], bool(bug["story"])) == (False, True)
    if service == "github":
        assert (second.folder / "summary.md").read_text() == second.file("summary.md")
        assert second.log.count("\n::error ") == 1
    else:
        assert second.reports["junit"] == [second.file("junit.xml")]
        (links,) = (json.loads(text)["labrys"] for text in second.reports["annotations"])
        pages = [link["external_link"]["url"].partition("/artifacts/file/")[2] for link in links]
        assert [(second.artifact / page).is_file() for page in pages] == [True, True]
    shutil.copytree(second.artifact, project, symlinks=True, dirs_exist_ok=True)
    again = subprocess.run([BIN / "labrys", *shlex.split(bug["command"])[1:]], capture_output=True)
    assert (again.returncode, b"identical to" in again.stdout) == (1, True), again


@pytest.mark.nightly
@pytest.mark.timeout(1200)
def test_a_job_installs_labrys_and_a_driver_from_their_wheels(project: Path) -> None:
    outside = project.with_name("outside")
    git(project, "clone", str(ROOT), str(outside / "labrys"))
    pip = [sys.executable, "-m", "pip", "--quiet"]
    subprocess.run([*pip, "wheel", "--no-deps", "-w", outside, outside / "labrys"], check=True)
    with ZipFile(outside / "shop_driver-1.0-py3-none-any.whl", "w") as wheel:
        info = "shop_driver-1.0.dist-info"
        wheel.writestr("shop_driver.py", "")
        wheel.writestr(f"{info}/METADATA", "Metadata-Version: 2.1\nName: shop-driver\nVersion: 1.0")
        wheel.writestr(f"{info}/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true")
        wheel.writestr(f"{info}/RECORD", "shop_driver.py,,")
    site = outside / "site"
    subprocess.run([*pip, "install", "--no-deps", "-t", site, *outside.glob("*.whl")], check=True)
    Path("labrys.yaml").write_text(SHORT + "system_options: {strict: true}, workload: register}")
    assert new("mydb") == 0
    Path("mydb.py").write_text(Path("mydb.py").read_text() + "import shop_driver\n")
    words = ["env", f"PYTHONPATH={site}", str(BIN / "labrys"), "new", "mydb", "--ci", "gitlab"]
    subprocess.run(words, check=True)
    shutil.rmtree(outside)
    night = Runner("gitlab", project, installs=True).night()
    assert night.code == 0, night.log
    assert re.search(r"Successfully installed .* labrys-.* shop-driver-1.0", night.log)
