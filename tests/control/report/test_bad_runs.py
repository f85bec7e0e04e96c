"""Whatever lies in a runs directory: every command and every page says what it is; none breaks."""

import os
import shutil
from pathlib import Path

import pytest
from starlette.testclient import TestClient
from tests.control.report.report_runs import make_run

from labrys.control.cli.main import main
from labrys.control.viewer.app import make_app

GOOD = "register/20260305T050607Z-1"
BAD = "register/20260306T050607Z-2"
FILES = ("test.yaml", "history.jsonl", "faults.jsonl", "results.json")
CONTENTS = {
    "empty": b"", "zeros": b"\0" * 5_000, "no text": b"\xff\xfe\xfd", "null": b"null",
    "a list": b"[1, 2]\n", "an object": b"{}", "deep": b"[" * 100_000,
    "deep, too": b'{"a":' * 50_000,
    "huge numbers": b'{"index":0,"time":1e300,"type":"ok","process":1,"f":"read","value":1e999}\n',
    "odd fields": b'{"verdict":"invalid","seed":1e40,"started_at":5,"faults":{"a":5},"nodes":[]}',
    "without end": b"a: &a [*a]\n",
    "too much": b"a: &a [1,2]\n" + b"".join(
        b"%c: &%c [%s]\n" % (n, n, b",".join([b"*%c" % (n - 1)] * 30)) for n in range(98, 110)
    ),
}  # fmt: skip
KINDS = (*CONTENTS, "half", "absent", "a folder", "a pipe", "a link to nowhere", "a link to itself")

COMMANDS = (
    ("runs",), ("runs", "--json"), ("show", BAD), ("show", BAD, "--json"), ("history", BAD),
    ("history", BAD, "--json"), ("compare", BAD, GOOD), ("compare", GOOD, BAD, "--json"),
    ("export", BAD, "--format", "edn"), ("export", BAD, "--format", "trace"),
    ("export", BAD, "--format", "html"), ("check", BAD), ("check", BAD, "--json"),
)  # fmt: skip
PAGES = ("/", f"/run/{BAD}", f"/files/{BAD}", f"/zip/{BAD}", f"/compare?run={BAD}&run={GOOD}")


def spoil(path: Path, kind: str) -> None:
    before = path.read_bytes()
    path.unlink()
    match kind:
        case "absent":
            pass
        case "half":
            path.write_bytes(before[: len(before) // 2])
        case "a folder":
            path.mkdir()
        case "a pipe":
            os.mkfifo(path)
        case "a link to nowhere":
            path.symlink_to("nowhere")
        case "a link to itself":
            path.symlink_to(path.name)
        case _:
            path.write_bytes(CONTENTS[kind])


@pytest.fixture(scope="module")
def good(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return make_run(tmp_path_factory.mktemp("good") / "run", operation_count=20)


@pytest.mark.nightly_cases("a folder|a link|a list|a pipe|an object|null|huge")
@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("name", FILES)
def test_a_spoilt_run_is_told_as_what_it_is(
    name: str,
    kind: str,
    good: Path,
    tmp_path: Path,
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.chdir(tmp_path)
    runs = tmp_path / "runs"
    for id_ in (GOOD, BAD):
        shutil.copytree(good, runs / id_)
    spoil(runs / BAD / name, kind)
    for words in COMMANDS:
        named = [f"runs/{word}" if word in (GOOD, BAD) else word for word in words]
        with pytest.raises(SystemExit) as ended:
            main(named)
        said = capsys.readouterr()
        assert ended.value.code in (0, 1, 2, 3), (words, said.err)
        assert "internal error" not in said.err, words
        assert len(said.err.splitlines()) < 10, words
        if words[0] == "runs":
            assert GOOD in said.out
    client = TestClient(make_app(runs))
    for path in PAGES:
        answer = client.get(path)
        assert answer.status_code in (200, 422), (path, answer.text)
        if path == "/":
            assert f'<tr id="{BAD}"' in answer.text
