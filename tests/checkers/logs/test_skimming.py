"""Neither skimming a log nor shortening it changes what the logs checker finds."""

import random
import re

import pytest
from tests.checkers.logs.test_crashes import SERVED

from labrys.checkers.checker import Evidence
from labrys.checkers.logs import skim
from labrys.checkers.logs.checker import LogPatterns
from labrys.checkers.logs.excerpt import excerpt
from labrys.checkers.logs.lives import LogReader
from labrys.checkers.logs.marks import GAP, STARTED, End

PIECES = [
    *(f"{End(1, code).line()}\n{STARTED}" for code in (1, 2, 134, 139)),
    *(STARTED, f"{GAP}why", "", "  the index is BROKEN", "what(): no room"),
    'Traceback (most recent call last):\n  File "db.py", line 3, in put\n    go()\nKeyError: 1',
    "panic: oh\n\ngoroutine 1 [running]:\nmain.put()\n\t/src/db.go:7 +0x1d",
    "java.io.IOException: closed\n\tat db.Log.add(Log.java:12)",
    "java.lang.Throwable\n\tat db.Log.add(Log.java:13)",
    "thread 'main' panicked at src/db.rs:4:2:\nno room",
    *("fatal error: out of memory", "runtime stack:", "panic: false", "caught SIGSEGV"),
    *("ASSERT FAILED", "Segmentation fault", "child died with signal 6", "WARNING: DATA RACE"),
    *("=== REDIS BUG REPORT START", "PANIC:  no WAL", "WARNING: ThreadSanitizer: race"),
    *("db.c:1:2: runtime error: overflow", "Fatal Python error: no", "ERROR one", "[ERR] two"),
    *("[error] three", "error: four", "E0102 five", "level=error six", "SEVERE", "CRITICAL"),
]


def random_log(seed, quiet_max):
    rng, lines = random.Random(seed), [STARTED]
    for piece in rng.sample(PIECES, 8):
        lines += [*piece.split("\n"), *["all is well"] * rng.choice([0, 0, 3, 49, 50, quiet_max])]
    return lines


def judged(lines):
    return LogPatterns(["^the index is BROKEN"]).check(SERVED, Evidence(logs={"n1": lines}))


def test_skimming_finds_what_reading_every_line_finds(monkeypatch):
    logs = [random_log(seed, 60) for seed in range(100)]
    monkeypatch.setattr(skim, "_BATCH_LINES", 7)
    skimmed = [*map(judged, logs)]
    monkeypatch.setattr(LogReader, "_notable", lambda self, batch: range(len(batch)))
    assert skimmed == [*map(judged, logs)]


@pytest.mark.parametrize("last_lines", [1, 100])
def test_an_excerpt_has_the_findings_of_the_whole_log(last_lines):
    def gist(result):
        return result.verdict, [re.sub(r"line \d+", "", one.message) for one in result.findings]

    for seed in range(40):
        whole = random_log(seed, 1000)
        short = [*excerpt(whole, [LogReader(["^the index is BROKEN"], ())], last_lines)]
        assert gist(judged(short)) == gist(judged(whole)), seed
