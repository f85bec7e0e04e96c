"""An error in a spec names the file and line, and an error in a flag names the flag."""

import os
from pathlib import Path

import pytest

from labrys.control.cli.main import main

FILES = pytest.mark.parametrize("words", [("test", "spec.yaml"), ("test",), ("hunt", "spec.yaml")])


@pytest.fixture
def error_of(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)

    def run(text, *words, file=None):
        file = file or ("spec.yaml" if "spec.yaml" in words else "labrys.yaml")
        Path(file).write_text(text + "\n", encoding="utf-8")
        with pytest.raises(SystemExit) as ended:
            main(words)
        assert ended.value.code == 2
        return capsys.readouterr().err.removeprefix("labrys: error: ").replace(file, "FILE")

    return run


@FILES
@pytest.mark.parametrize(
    ("text", "start"),
    [
        ("nods: 3", "FILE:2: unknown key 'nods'"),
        ("nodes: x", "FILE:2: nodes: must be a whole number"),
        ("nodes: 0", "FILE:2: nodes 0: must be at least 1"),
        ("name: a b", "FILE:2: name 'a b': use up to 80 letters"),
        ("env: dokcer", "FILE:2: env: unknown environment 'dokcer'"),
        ("system: etdc", "FILE:2: system: unknown system 'etdc'"),
        ("workload: regster", "FILE:2: workload: unknown workload 'regster'"),
        ("faults:\n- kill\n- kil", "FILE:4: faults: unknown fault 'kil'"),
        ("faults:\n  kill:\n    foo: 1", "FILE:4: faults: kill: unknown option 'foo'"),
        ("workload_options:\n  values: small\n  foo: 1", "FILE:4: workload_options: "),
        ("workload_options:\n  snapshot-entries: x", "FILE:3: workload_options"),
        ("system_options:\n  foo: 1", "FILE:3: system_options: unknown system option 'foo'"),
        ("nodes: x # a\xa0b\nname: a\xa0b", "FILE:2: nodes: "),
        ("faults:\n- kil\nname: a\xa0b", "FILE:3: faults: "),
    ],
)
def test_an_error_names_the_file_and_line(error_of, words, text, start):
    error = error_of(f"rate: 10\n{text}", *words)
    assert error.startswith(start)
    assert "no-break" not in error


@FILES
@pytest.mark.parametrize(
    ("text", "place"),
    [
        ("faults:\n\xa0\xa0kill: {}", "2:1"),
        ("nodes:\xa03", "1:7"),
        ("nodes:\xa03\nrate: 10", "1:7"),
        ("rate: 10\nnodes:\xa03", "2:7"),
        ("nodes: \xa03", "1:8"),
        ("name: a\xa0b", "1:8"),
        ("env: sim\xa0", "1:9"),
        ("workload_options:\n  values:\xa0small", "2:10"),
        ("workload_options:\n  values: small\xa0", "2:16"),
    ],
)
def test_a_no_break_space_is_named(error_of, words, text, place):
    assert f"FILE:{place}: YAML reads this no-break space" in error_of(text, *words)


@pytest.mark.parametrize(
    ("text", "flags", "start"),
    [
        ("name: good", ("--name", "a b"), "--name 'a b': "),
        ("env: sim", ("--env", "dokcer"), "--env: "),
        ("nodes: 3", ("--nodes", "0"), "--nodes 0: "),
        ("{nodes: 3, env: sim}", ("--control", "nodes=0"), "--"),
        ("faults: [kill]", ("--faults", "kil"), "--faults: "),
        ("workload_options: {values: small}", ("--option", "values=x"), "--option: "),
        ("workload_options: {values: small}", ("--option", "foo=1"), "--option: "),
        ("workload_options: {foo: 1}", ("--option", "values=small"), "FILE:1: "),
    ],
)
def test_an_error_names_the_flag_only_if_the_value_came_from_it(error_of, text, flags, start):
    assert error_of(text, "test", "spec.yaml", *flags).startswith(start)


def test_an_error_in_pyproject_names_the_line(error_of):
    text = "[project]\nname = 'mine'\n[tool.labrys]\nname = 'a b'"
    assert error_of(text, "test", file="pyproject.toml").startswith("FILE:4: name 'a b': ")


def test_a_piped_spec_is_not_read_again(error_of):
    reader, writer = os.pipe()
    with open(reader), open(writer, "w") as pipe:
        pipe.write("name: a b")
        pipe.close()
        assert error_of("name: good", "test", f"/dev/fd/{reader}").startswith("--name 'a b': ")
