"""Standard output that is full, gone or closed: one clear error, or the end that a pipe has."""

import json
import os
import re
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from tests.control.report.report_runs import make_run

from labrys import control
from labrys.control.cli.streams import disarmed

pytestmark = [pytest.mark.integration, pytest.mark.fresh_interpreter]

LABRYS = str(Path(sys.executable).with_name("labrys"))
FULL = "labrys: error: standard output: cannot be written: No space left on device\n"
SIMULATED = ("--env", "sim", "--nodes", "3", "--time-limit", "1", "--seed", "1")

PRINTING = (
    ("runs",), ("runs", "--json"), ("show", "latest"), ("show", "latest", "--json"),
    ("history", "latest"), ("history", "latest", "--json"), ("compare", "-1", "-1"),
    ("compare", "-1", "-1", "--json"), ("export", "latest", "--format", "edn"),
    ("export", "latest", "--format", "trace"), ("export", "latest", "--format", "html"),
    ("check", "latest"), ("check", "latest", "--json"), ("serve", "--port", "0"),
    ("test", *SIMULATED), ("test", *SIMULATED, "--json"),
    ("hunt", *SIMULATED, "--no-swarm", "--seeds", "1"),
    ("test", "--help"), ("--help",), ("--version",),
)  # fmt: skip


@pytest.fixture(scope="module")
def home(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A directory with a run in `runs`."""
    home = tmp_path_factory.mktemp("home")
    run = make_run(home / "runs/register-partition-kill/20260304T050607Z-8817")
    (home / "runs/latest").symlink_to(run)
    return home


def environ(*, unbuffered: bool) -> dict[str, str]:
    rest = {name: value for name, value in os.environ.items() if name != "PYTHONUNBUFFERED"}
    return {**rest, "PYTHONUNBUFFERED": "1"} if unbuffered else rest


@pytest.mark.nightly_cases("export|compare|check|runs|show|history|version")
@pytest.mark.skipif(not Path("/dev/full").exists(), reason="needs /dev/full")
@pytest.mark.parametrize(
    "words",
    [
        pytest.param(
            words, id=" ".join(words), marks=pytest.mark.nightly if "--json" in words[2:] else ()
        )
        for words in PRINTING
    ],
)
def test_a_full_disk_behind_standard_output_is_a_machine_error(
    home: Path, words: tuple[str, ...]
) -> None:
    with Path("/dev/full").open("w") as full:
        done = subprocess.run(
            [LABRYS, *words],
            stdout=full,
            stderr=subprocess.PIPE,
            text=True,
            check=False,
            cwd=home,
            env=environ(unbuffered=False),
        )
    assert done.returncode == 4
    assert done.stderr.endswith(FULL)
    assert "Traceback" not in done.stderr
    assert "internal" not in done.stderr


@pytest.mark.skipif(not Path("/dev/full").exists(), reason="needs /dev/full")
@pytest.mark.parametrize("unbuffered", [False, True])
@pytest.mark.parametrize(("words", "code"), [(("no-such-command",), 2), (("show", "nothing"), 2)])
def test_an_error_that_nobody_can_be_told_keeps_its_code(
    home: Path, words: tuple[str, ...], code: int, unbuffered: bool
) -> None:
    with Path("/dev/full").open("w") as full:
        done = subprocess.run(
            [LABRYS, *words], stderr=full, check=False, cwd=home, env=environ(unbuffered=unbuffered)
        )
    assert done.returncode == code


@pytest.mark.skipif(not Path("/dev/full").exists(), reason="needs /dev/full")
def test_a_suite_that_nobody_can_be_told_of_is_run_to_its_end(tmp_path: Path) -> None:
    (tmp_path / "suite.yaml").write_text(
        "name: told-to-nobody\ntest: {env: sim, nodes: 3, time_limit: 1}\n"
        "matrix: {workload: [register]}\n"
    )
    with Path("/dev/full").open("w") as full:
        done = subprocess.run(
            [LABRYS, "suite", "suite.yaml", "--seed", "1"],
            stdout=full,
            stderr=subprocess.PIPE,
            text=True,
            check=False,
            cwd=tmp_path,
            env=environ(unbuffered=False),
        )
    assert done.stderr == FULL
    assert done.returncode == 4
    summary = (tmp_path / "runs/suites/told-to-nobody/latest/summary.json").read_text()
    assert '"valid":1' in summary.replace(" ", "").replace("\n", "")


@pytest.mark.nightly_cases("export|compare|check|runs|show")
@pytest.mark.parametrize(
    "words",
    [
        pytest.param(words, id=" ".join(words), marks=pytest.mark.nightly if number % 3 else ())
        for number, words in enumerate(PRINTING)
    ],
)
def test_a_reader_that_has_gone_ends_a_command_as_the_signal_would(
    home: Path, words: tuple[str, ...]
) -> None:
    reading, writing = os.pipe()
    os.close(reading)
    with open(writing, "wb") as pipe:
        done = subprocess.run(
            [LABRYS, *words],
            stdout=pipe,
            stderr=subprocess.PIPE,
            text=True,
            check=False,
            cwd=home,
            env=environ(unbuffered=False),
        )
    assert done.returncode == 128 + signal.SIGPIPE
    assert "error" not in done.stderr
    assert "Traceback" not in done.stderr


def test_all_of_a_large_output_gets_through_a_slow_pipe(home: Path) -> None:
    script = f"{LABRYS} export latest --format html | {{ sleep 0.2; cat; }} | wc -c"
    told = subprocess.run(
        ["/bin/sh", "-c", script], stdout=subprocess.PIPE, text=True, check=True, cwd=home
    )
    page = home / "page.html"
    subprocess.run(
        [LABRYS, "export", "latest", "--format", "html", "-o", str(page)], check=True, cwd=home
    )
    assert int(told.stdout) == page.stat().st_size > 65_536


@pytest.mark.nightly_cases("[02]")
@pytest.mark.parametrize("number", [0, 1, 2])
def test_closed_standard_stream_is_no_error_and_no_file_takes_its_place(
    tmp_path: Path, number: int
) -> None:
    script = f'exec "$0" doctor --json --runs-dir "$1" {number}>&-'
    done = subprocess.run(
        ["/bin/sh", "-c", script, LABRYS, str(tmp_path)],
        capture_output=True,
        text=True,
        check=False,
        timeout=60,
    )
    assert "error" not in done.stderr
    assert ("runs" in done.stdout) == (number != 1)
    assert done.returncode in (0, 4)


# ---- what a database or a client says ------------------------------------------------------------

HOSTILE = "\x1b]0;title\x07 \x1b[2J \x9b \u202e\n::error::x\n  ::add-mask::y\n##[add-mask]z"


@pytest.mark.parametrize("on_terminal", [False, True])
def test_text_of_others_stays_text(on_terminal):
    told = disarmed(HOSTILE, on_terminal=on_terminal)
    assert [character for character in told if not character.isprintable()] == ["\n"] * 3
    assert told.splitlines()[1:] == ["\\::error::x", "  \\::add-mask::y", "##\\[add-mask]z"]
    plain = "key ::a, 汉 and\ttabs\n"
    assert disarmed(plain, on_terminal=on_terminal) == plain


def test_colours_and_progress_are_for_terminals():
    own = "\r12 of 30\x1b[K\n\x1b[31mINVALID\x1b[0m\r\x1b[2K\x1b[1A"
    assert disarmed(own, on_terminal=True) == own
    assert "\x1b" not in disarmed(own)


def test_no_command_prints_what_drives_a_terminal(tmp_path):
    """Whatever is in a run, and whether its reader is a terminal that knows Unicode or not."""
    run = make_run(tmp_path / "runs/hostile/20260304T050607Z-1")
    history = run / "history.jsonl"
    lines = [json.loads(line) for line in history.read_text().splitlines()]
    for event in lines:
        if event["type"] in ("fail", "info") and isinstance(event["process"], int):
            event["error"] = ["hostile", HOSTILE]
    history.write_text("".join(f"{json.dumps(event)}\n" for event in lines))
    for words in (("show", "-1"), ("history", "-1")):
        for encoding in ("utf-8", "latin-1"):
            done = subprocess.run(
                [LABRYS, *words],
                capture_output=True,
                cwd=tmp_path,
                env={**os.environ, "PYTHONIOENCODING": encoding},
            )
            told = (done.stdout + done.stderr).decode(
                "latin-1" if encoding == "latin-1" else "utf-8"
            )
            assert done.returncode in (0, 1, 3), told
            assert disarmed(told) == told


def test_there_is_no_way_round_the_standard_streams():
    """Of the controller; programs in nodes have their own."""
    folder = Path(control.__file__).parent
    by_others = {"streams.py", "recorder.py", "mydb_service.py", "pysyncobj_service.py"}
    by_others.add("keeper.py")  # a program of its own, whose output labrys reads
    ways = re.compile(r"sys\.__std(out|err)__|os\.write\((1|2),|/dev/tty|std(out|err)\.buffer")
    found = [
        str(path.relative_to(folder))
        for path in folder.rglob("*.py")
        if path.name not in by_others
        and folder / "sim/programs/guest" not in path.parents
        and ways.search(path.read_text())
    ]
    assert found == []
