"""The quick reader of EDN agrees with the one that knows all of it, or leaves the text to it."""

import random

import pytest

from labrys.checkers.formats.edn_events import read_edn
from labrys.checkers.formats.edn_lines import read_event_lines

EVENTS = [
    "{:type :invoke, :f :read, :value nil, :process 0, :time 0, :index 7}",
    "{:type :ok, :f :cas, :value [nil -4], :process 12, :time 12345}",
    "{:index 3, :time 99, :type :invoke, :process 1, :f :txn, :value [[:append 5 1] [:r 6 nil]]}",
    "#jepsen.history.Op{:index 0, :time 1, :type :info, :process 3, :f :write, :value 2.5}",
    '{:process 1, :type :ok, :f :get, :key "x", :value "x 0 1 y"}',
    '{:type :fail, :f :write, :value 1, :process 4, :error [:timeout "after 5 s"]}',
    '{:type :info, :f :write, :value "ü", :process 5, :error "no \\"answer\\"", :node "n1"}',
    '{:type :ok, :f :w2, :value ["5% of 10" 1.50 -0.25 12345678901234567890123], :process 10}',
]
UNUSUAL = [
    '{:type :info, :f :start, :process :nemesis, :value {"n1" #{"n3" "n2"}}}',
    "{:type :info, :f :clock, :process :nemesis, :clock-offsets {1 0.002}, :time 5}",
    "{:type :ok, :f :read,\n :process 0, :value (1 2 3)}",
    '{:type :info, :f ::read, :process 7, :error "on\ntwo lines"}',
    '; a remark with 1 "number',
    "{:type :ok :f :read :process 0 :value :read}",
    "{:type :ok, :f :read, :process 0, :value true, :time 1.5}",
    '{:type :ok, :f :read, :process 0, :value "read"}',
    '{:type :ok, :f :read, :process 0, :value [1e5 12N 007 "\\u0041\\101" \\7 :7 #v2 3]}',
    '{:type :ok, :f :read, :process 0, :value [:n1 "n1"]}',
    "",
]
MARKS = [*'"\\;#:,()[]{}\n -+.50eNx', "#_", "#{", "nil", "\\u00e4", " 5 ", '" ', "::", "\u2003"]


def damaged(rng: random.Random, text: str) -> str:
    """Put something into a text, or take something out of it."""
    place = rng.randrange(len(text) + 1)
    return text[:place] + rng.choice(["", *MARKS]) + text[place + rng.choice([0, 1, 1, 30]) :]


def made(rng: random.Random) -> str:
    """Return a history with a few unusual lines, often damaged, in brackets or not."""
    lines = rng.choices(EVENTS, k=rng.randrange(1, 8)) + rng.choices(UNUSUAL, k=rng.choice([0, 1]))
    rng.shuffle(lines)
    text = "\n".join(lines)
    text = rng.choice(["{}", "{}\n", "[{}]", "({})\n", "\n[{}\n]", "; 1\n{}"]).replace("{}", text)
    for _ in range(rng.choice([0, 0, 1, 2])):
        text = damaged(rng, text)
    return text


@pytest.mark.parametrize("seed", range(3))
def test_what_the_quick_reader_reads_is_what_the_text_says(seed: int) -> None:
    rng = random.Random(seed)
    read = 0
    for _ in range(400):
        text = made(rng)
        quick = read_event_lines(text.encode())
        if quick is not None:
            whole = read_edn(text.encode())
            assert quick._replace(lines=list(quick.lines)) == whole, text
            read += 1
    assert read > 100


def test_what_jepsen_writes_is_read_quickly() -> None:
    text = "\n".join([*EVENTS, *UNUSUAL[:3], *EVENTS])
    assert read_event_lines(f"{text}\n".encode()) is not None
    assert read_event_lines(f"[{text}]\n".encode()) is not None
