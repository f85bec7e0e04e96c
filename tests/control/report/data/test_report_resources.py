"""The samples of the nodes in a report, and the notes about steady growth."""

import math
import random
from pathlib import Path

import pytest
from tests.control.report.report_runs import make_run

from labrys.control.report.data.growth import growth_notes
from labrys.control.report.data.resources import resources
from labrys.control.report.terminal.text import run_page
from labrys.control.store.files.resources import RESOURCES, Usage, peak_memory, read_usage
from labrys.control.store.files.samples import append_sample

STORED = Path(__file__).parents[3] / "released/samples/resources-1.jsonl"
LEAKS = {
    "plain": lambda s: 50 + s / 10,
    "after a warm-up": lambda s: min(s, 200) + s / 10,
    "with garbage collection": lambda s: 50 + s / 10 + s % 70,
    "in steps": lambda s: 50 + s // 200 * 16,
}
HARMLESS = {
    "flat": lambda s: 50,
    "warm-up": lambda s: 50 + min(s, 1200),
    "slow warm-up": lambda s: 500 - 450 * math.exp(-s / 700),
    "sawtooth": lambda s: 50 + s % 170,
    "slow sawtooth": lambda s: 50 + s % 1100,
    "sawtooth that beats with the samples": lambda s: 50 + 20 * (s % 19.95),
    "one jump": lambda s: 50 + 100 * (s > 1800),
    "tiny growth": lambda s: 500 + s / 100,
}


def samples(mib, seconds=2000, pid=lambda s: 7):
    noise = random.Random(1).random
    return [
        Usage(1, s * 10**9, "n1", pid(s), int((mib(s) + noise()) * 2**20))
        for s in range(0, seconds, seconds // 200)
    ]


def notes(usage):
    return [*growth_notes(resources(usage))]


@pytest.mark.parametrize("shape", [*LEAKS, *HARMLESS])
def test_only_a_leak_gets_a_note(shape):
    assert len(notes(samples((LEAKS | HARMLESS)[shape]))) == (shape in LEAKS)


def test_a_short_run_gets_no_note():
    assert not notes(samples(lambda s: 50 + s, seconds=200))


def test_a_restart_does_not_hide_a_leak():
    assert notes(samples(HARMLESS["slow sawtooth"], pid=lambda s: s // 1100))


def test_a_leak_is_shown_and_the_run_stays_valid(tmp_path):
    run = make_run(tmp_path / "run", invalid=False, operation_count=20)
    for usage in samples(LEAKS["plain"]):
        append_sample(run / RESOURCES, usage)
    page = run_page(run)
    assert "notice: Memory grew steadily on n1: from 100." in page
    assert page.endswith("  VALID  exit 0\n")


def test_cpu_time_starts_again_with_each_process():
    rows = [(1, 5000), (1, 5500), (2, 200), (None, None), (3, 100)]
    usage = [Usage(1, s * 10**9, "n1", pid, cpu_ms=ms) for s, (pid, ms) in enumerate(rows)]
    assert resources(usage)[0].cpu_percent == [None, 50, 20, None, 10]


def test_version_1_is_read_and_other_lines_are_skipped(tmp_path):
    others = (
        b'\xff\n[]\n{"version":2,"time":1,"node":"n1"}\n'
        b'{"version":1,"time":1%s,"node":"n1"}\n{"vers' % (b"0" * 400)
    )
    (tmp_path / RESOURCES).write_bytes(STORED.read_bytes() + others)
    usage = [*read_usage(tmp_path)]
    assert len(usage) == 18
    assert Usage(1, 30304345642, "n1", 133, 32088064, 32088064, 190, 30, 128069632) in usage
    assert [*peak_memory(tmp_path)] == ["n1", "n2", "n3"]
