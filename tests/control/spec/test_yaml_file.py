"""YAML as people write it: what it looks like, or an error, and soon."""

from pathlib import Path

import msgspec
import pytest
import yaml
from hypothesis import given
from hypothesis import strategies as st

from labrys.control.errors import UsageError
from labrys.control.nemesis.nemesis import parse_faults
from labrys.control.nemesis.timing.planned_fault import PlannedFault
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.spec_file import read_spec
from labrys.control.spec.yaml_file import YamlFile, load_yaml
from labrys.workloads.registry import WORKLOADS
from labrys.workloads.workload import parse_options


@pytest.mark.parametrize(
    ("text", "value"),
    [
        ("0100", 100),
        ("-010", -10),
        ("1_000", 1000),
        ("0x1f", 31),
        ("12:30", "12:30"),
        ("1:30.5", "1:30.5"),
        ("2024-01-01", "2024-01-01"),
        ("1.5", 1.5),
        ("1.e+3", 1000.0),
        (".inf", float("inf")),
        ("true", True),
        ("False", False),
        ("no", "no"),
        ("ON", "ON"),
        ("~", None),
    ],
)
def test_plain_values_are_what_they_look_like(text, value):
    assert load_yaml(text) == value


@given(
    st.one_of(st.text(), st.integers(), st.floats(allow_nan=False), st.from_regex(r"0?[0-9:_.]+"))
)
def test_what_a_release_wrote_is_read_as_before(value):
    text = yaml.safe_dump([value])
    assert load_yaml(text) == yaml.safe_load(text) == [value]


def test_aliases_that_expand_without_end_are_refused(tmp_path):
    lines = ["a0: &a0 [x, x, x, x, x, x, x, x, x, x]"]
    lines += [f"a{n}: &a{n} [{', '.join([f'*a{n - 1}'] * 10)}]" for n in range(1, 12)]
    path = tmp_path / "spec.yaml"
    path.write_text("\n".join(lines))
    with pytest.raises(UsageError, match=r"spec\.yaml:1:1: .*aliases expand to"):
        YamlFile(path, "spec")
    path.write_text("a: &a [*a]")
    with pytest.raises(UsageError, match="an alias contains itself"):
        YamlFile(path, "spec")


def test_aliases_are_fine_otherwise(tmp_path):
    path = tmp_path / "spec.yaml"
    path.write_text("usual: &usual {nodes: 3}\ntests: [*usual, {<<: *usual, seed: 1}]")
    assert YamlFile(path, "spec").content["tests"] == [{"nodes": 3}, {"nodes": 3, "seed": 1}]


def test_yes_and_no_are_booleans_where_an_option_is_one_and_words_elsewhere(tmp_path):
    path = tmp_path / "spec.yaml"
    path.write_text(
        "name: on\n"
        "env: sim\n"
        "workload: lock\n"
        "workload_options: {fencing: no}\n"
        "faults: {delay: {reorder: Yes}}\n"
        "operations: [{at_s: 0.1, worker: 0, f: add, key: no}]\n"
    )
    spec = resolve(read_spec(path))
    assert (spec.name, spec.operations[0].key) == ("on", "no")
    lock = parse_options(WORKLOADS["lock"], spec.workload_options, concurrency=1)
    assert lock.fencing is False
    assert parse_faults(spec.faults)["delay"].reorder is True
    planned = {"at_s": 3, "hold_s": 1, "kind": "delay", "plan": {"reorder": "off"}}
    assert msgspec.convert(planned, PlannedFault).plan == {"reorder": False}


@pytest.mark.parametrize(
    "value", ["0x_", "0b_", "!!int ''", "!!float x", "!!bool x", "!!timestamp 2001-13-45"]
)
def test_a_value_that_does_not_fit_its_type_is_refused_with_its_line(value, tmp_path):
    (file := tmp_path / "spec.yaml").write_text(f"nodes: 3\nseed: {value}\n")
    with pytest.raises(UsageError, match=r"spec\.yaml:2:7: not YAML: .* is not a valid"):
        read_spec(file)


@pytest.mark.parametrize(
    ("line", "words"), [("- {at_s: 1, kind: kill}", "--fault-plan"), ("text", "not 'text text")]
)
def test_an_error_does_not_quote_a_whole_file(line, words, tmp_path):
    (file := tmp_path / "plan.yaml").write_text(f"{line}\n" * 500)
    with pytest.raises(UsageError, match=words) as raised:
        read_spec(file)
    assert len(str(raised.value)) < len(str(file)) + 200


def test_a_file_without_end_is_refused():
    with pytest.raises(UsageError, match="/dev/zero: a spec may have at most 64 MiB"):
        read_spec(Path("/dev/zero"))
