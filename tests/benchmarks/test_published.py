"""The catalogues of published bugs are consistent, and a finding counts only without the fix.

No test here downloads a program, and none names a set-aside bug, even when it fails.
"""

import sys

import msgspec
import pytest
import yaml
from benchmarks._measuring.rig import Hunt, Labrys, Run
from benchmarks.published import _catalogue
from benchmarks.published.__main__ import prove
from benchmarks.published._catalogue import HERE, catalogue, copy_aside_programs
from benchmarks.published._hunts import search

from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.spec_file import read_spec

TUNING, ASIDE = catalogue(aside=False), catalogue(aside=True)
BUGS = {bug.number: bug for bug in (*TUNING, *ASIDE)}


def test_the_bugs_with_the_highest_numbers_are_set_aside():
    numbers = [bug.number for bug in (*TUNING, *ASIDE)]
    assert numbers == [*range(1, len(numbers) + 1)]
    assert [number for number, bug in BUGS.items() if bug.is_aside] == numbers[len(TUNING) :]


def test_each_bug_has_its_own_name_and_two_versions():
    names = len({bug.name for bug in BUGS.values()})
    assert names == len(BUGS)
    assert [number for number, bug in BUGS.items() if bug.broken == bug.fixed] == []


def test_each_spec_belongs_to_a_bug():
    assert {path.stem for path in HERE.glob("specs/*")} == {bug.name for bug in TUNING}
    assert {int(path.stem) for path in HERE.glob("aside/specs/*")} == {bug.number for bug in ASIDE}


def test_no_set_aside_file_replaces_a_shared_one():
    shared, own = ({p.name for p in HERE.glob(f"{side}programs/*.py")} for side in ("", "aside/"))
    assert shared.isdisjoint(own)


@pytest.mark.parametrize("number", sorted(BUGS))
def test_the_system_file_and_the_spec_load_without_the_program(number, tmp_path, monkeypatch):
    monkeypatch.setattr(_catalogue, "_copies", lambda: tmp_path)
    monkeypatch.setattr("sys.path", [*sys.path])
    copy_aside_programs()
    spec = {**BUGS[number].directed_spec(), "env": "sim", "system": str(BUGS[number].system_file())}
    (tmp_path / "spec.yaml").write_text(yaml.safe_dump(spec))
    assert resolve(read_spec(tmp_path / "spec.yaml")).system == spec["system"]


@pytest.mark.parametrize(
    ("reason", "broken", "fixed", "exit_code", "printed"),
    [
        ("", "invalid", "valid", 0, "1 of 1 bugs are proved\n"),
        ("", "valid", "valid", 1, "0 of 1 bugs are proved\n"),
        ("It is rare.", "valid", "valid", 0, "not provoked: It is rare.\n"),
        ("It is rare.", "invalid", "valid", 0, "1 of 1 bugs are proved\n"),
        ("It is rare.", "error", "valid", 1, "0 of 1 bugs are proved\n"),
        ("It is rare.", "valid", "invalid", 1, "0 of 1 bugs are proved\n"),
    ],
)
def test_only_a_bug_that_is_marked_as_not_provoked_may_pass_with_both_versions(
    reason, broken, fixed, exit_code, printed, monkeypatch, capsys
):
    bug = msgspec.structs.replace(TUNING[0], not_provoked=reason)
    verdicts = {bug.broken: broken, bug.fixed: fixed}
    monkeypatch.setattr(
        Labrys, "test", lambda _, spec: Run(1, verdicts[spec["system_options"]["version"]])
    )
    assert prove([bug], jobs=1) == exit_code
    assert printed in capsys.readouterr().out


class Scripted:
    """A labrys whose hunts each take 10 CPU seconds and fail at their third seed."""

    def __init__(self, folder, *controls):
        self.folder, self.controls = folder, list(controls)
        (folder / "test.yaml").write_text(yaml.safe_dump({"seed": 1}))

    def hunt(self, words, seed, budget_s, runs_dir, *, is_endless):
        assert f'--system-option=version="{TUNING[0].broken}"' in words
        failed = Run(seed + 2, "invalid", ["linearizable:lost"], "", self.folder)
        return Hunt([Run(seed, "valid", [], ""), Run(seed + 1, "valid", [], ""), failed], 10)

    def test(self, spec):
        assert spec["system_options"] == {"version": TUNING[0].fixed}
        return Run(1, *self.controls.pop(0), "")


@pytest.mark.parametrize("control", [("valid", []), ("invalid", ["logs:crash"])])
def test_a_failure_counts_if_the_fixed_version_does_not_show_it(control, tmp_path):
    found = search(Scripted(tmp_path, control), TUNING[0], 1, 120, tmp_path)
    assert (found.finding.seed, found.cpu_s) == (3, 10)


@pytest.mark.parametrize("control", [("invalid", ["linearizable:stale"]), ("error", [])])
def test_otherwise_the_hunt_continues_from_the_next_seed(control, tmp_path):
    found = search(Scripted(tmp_path, control, ("valid", [])), TUNING[0], 1, 120, tmp_path)
    assert (found.finding.seed, found.cpu_s) == (6, 20)


@pytest.mark.parametrize(("checker", "counts"), [("linearizable", True), ("log", False)])
def test_only_the_checker_that_the_catalogue_names_counts(checker, counts, tmp_path):
    bug = msgspec.structs.replace(TUNING[0], checker=checker)
    found = search(Scripted(tmp_path, ("valid", [])), bug, 1, 10, tmp_path)
    assert (found.finding is not None) == counts


def test_the_budget_covers_all_hunts_of_a_bug(tmp_path):
    controls = [("invalid", ["linearizable:lost"])] * 2
    found = search(Scripted(tmp_path, *controls), TUNING[0], 1, 20, tmp_path)
    assert (found.finding, len(found.runs)) == (None, 6)
