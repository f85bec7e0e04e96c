"""Defaults of a project: what is taken from them, what overrides them, what is refused."""

from pathlib import Path

import pytest
import yaml
from tests.control.suite.suite_files import read

from labrys.checkers.verdict import Verdict
from labrys.control.cli.main import main
from labrys.control.cli.test import with_project_defaults
from labrys.control.errors import UsageError
from labrys.control.experiments.shrinking.test_file import in_yaml
from labrys.control.hunt.trial import Trial
from labrys.control.scenario.rerun import rerun_command
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.spec_file import read_spec
from labrys.control.spec.spec import Spec
from labrys.control.spec.writing import to_yaml
from labrys.control.testing.marked import Wishes, cluster_spec, run_marked

SHORT = ("test", "--env", "sim", "--time-limit", "0.5", "--seed", "1")


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.chdir(tmp_path)
    return tmp_path


def said(capsys: pytest.CaptureFixture[str], *words: str) -> tuple[list[str], str]:
    with pytest.raises(SystemExit):
        main((*SHORT, *words))
    out, err = capsys.readouterr()
    return out.splitlines(), err


@pytest.mark.parametrize(
    ("file", "text", "where"),
    [
        ("labrys.yaml", "nodes: 3\nfaults: kill:all\n", "labrys.yaml"),
        (
            "pyproject.toml",
            "[tool.labrys]\nnodes = 3\nfaults = 'kill:all'\n",
            "[tool.labrys] in pyproject.toml",
        ),
    ],
)
def test_defaults_are_used_said_and_overridden(
    folder: Path, capsys: pytest.CaptureFixture[str], file: str, text: str, where: str
) -> None:
    (folder / file).write_text(text)
    out, _ = said(capsys)
    assert out[0] == f"defaults from {where}: nodes: 3, faults: {{kill: {{targets: [all]}}}}"
    assert out[1] == "labrys: seed 1  register  kill  0.5 s  3 nodes  sim"
    out, _ = said(capsys, "--nodes", "5", "--faults", "none")
    assert out[0] == "labrys: seed 1  register  no faults  0.5 s  5 nodes  sim"
    assert "--nodes 5 --faults none" in out[1], "the command has to override the defaults, too"


def test_a_file_with_only_comments_sets_nothing(folder: Path) -> None:
    (folder / "labrys.yaml").write_text("# known_bugs:\n#   - raft:reads\n")
    assert rerun_command(Spec(nodes=5, seed=1)) == "labrys test --seed 1"


def test_without_defaults_a_command_names_what_differs(folder: Path) -> None:
    (folder / "pyproject.toml").write_text("[project]\nname = 'mine'\n")
    assert rerun_command(Spec(nodes=5, seed=1)) == "labrys test --seed 1"


@pytest.mark.parametrize(
    ("text", "error"),
    [
        ("nods: 3", "labrys.yaml:1: unknown key 'nods'; did you mean 'nodes'?"),
        ("nodes: x", "labrys.yaml:1: nodes: must be a whole number, not a string"),
        ("- nodes", "labrys.yaml: expected spec fields such as 'nodes: 3', not ['nodes']"),
    ],
)
def test_wrong_defaults_are_one_clear_error(
    folder: Path, capsys: pytest.CaptureFixture[str], text: str, error: str
) -> None:
    (folder / "labrys.yaml").write_text(text)
    assert said(capsys) == ([], f"labrys: error: {error}\n")


def test_the_tests_of_a_suite_have_the_defaults(folder: Path) -> None:
    Path("labrys.yaml").write_text("{system: etcd, nodes: 3, faults: kill, name: mine, seed: 7}")
    Path("old.yaml").write_text("fault_plan: [{at_s: 1, hold_s: 1, kind: pause}]")
    text = "matrix: {nodes: [1, 5]}\nexclude: [{system: etcd, nodes: 1}]\n"
    suite = read(folder, text + "include: [{system: raftkv}, {spec: old.yaml}]")
    assert [(c.spec.system, c.spec.nodes, c.spec.fault_kinds) for c in suite.cells] == [
        ("etcd", 5, ("kill",)), ("raftkv", 3, ("kill",)), ("etcd", 3, ("pause",)),
    ]  # fmt: skip
    assert (suite.seed, {cell.spec.seed for cell in suite.cells}) == (7, {None})
    assert not any(cell.name.startswith("mine") for cell in suite.cells)
    Path("labrys.yaml").write_text("nodes: 4")
    with pytest.raises(UsageError, match=r"^labrys.yaml:1: nodes: "):
        read(folder, "include: [{env: sim}]")


def test_a_hunt_has_the_defaults_except_for_the_place_of_the_nodes(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    trials: list[Trial] = []
    monkeypatch.setattr(
        "labrys.control.hunt.command.hunt_and_print",
        lambda trial, *rest, **options: trials.append(trial),
    )
    for text in ("{bug: early-ack, nodes: 1, env: ssh, hosts: [a]}", "attach: true"):
        Path("labrys.yaml").write_text(text)
        with pytest.raises(SystemExit):
            main(("hunt", "--env", "sim"))
    out, err = capsys.readouterr()
    assert out == "defaults from labrys.yaml: bug: early-ack, nodes: 1\n"
    assert "labrys.yaml: attach: a hunt starts its own nodes" in err
    (trial,) = trials
    assert {(spec.bug, spec.nodes) for spec in map(trial.spec_of, range(5))} == {("early-ack", 1)}


@pytest.mark.integration
def test_marks_of_pytest_have_the_defaults(folder: Path) -> None:
    Path("labrys.yaml").write_text("{env: sim, bug: early-ack, time_limit: 1, nodes: 3, seed: 1}")
    assert cluster_spec("test", {}, Wishes(folder))[0].bug == "early-ack"
    assert run_marked("test", {}, Wishes(folder)).verdict is Verdict.INVALID


def test_the_files_and_the_command_of_a_run_take_defaults_back() -> None:
    Path("labrys.yaml").write_text("{nodes: 3, faults: kill, no_invariants: true}")
    spec = resolve({"env": "sim", "operations": []})
    assert rerun_command(spec) == "labrys test test.yaml"
    for text in (to_yaml(spec), in_yaml(spec, "failure", "size", [])):  # type: ignore[arg-type]
        again = resolve(with_project_defaults(yaml.safe_load(text), to_stderr=False))
        assert (again.nodes, again.faults, again.no_invariants) == (5, [], False)


@pytest.mark.parametrize("is_same", [True, False])
def test_a_run_finds_its_system_after_the_project_has_moved(folder: Path, is_same: bool) -> None:
    run = folder / "runs/test/1"
    run.mkdir(parents=True)
    (run / "test.yaml").write_text("system: /gone/tests/mydb.py:MyDb")
    (run / "system.py").write_text("mine")
    (folder / "tests").mkdir()
    (folder / "tests/mydb.py").write_text("mine" if is_same else "another of that name")
    place = folder if is_same else "/gone"
    assert read_spec(run / "test.yaml")["system"] == f"{place}/tests/mydb.py:MyDb"
