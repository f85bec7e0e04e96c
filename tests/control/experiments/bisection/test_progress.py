"""Which revision a search runs next, and its conclusion at any moment."""

import random
from itertools import islice

import pytest

from labrys.checkers.verdict import Verdict
from labrys.control.experiments.bisection.progress import INCONCLUSIVE_MAX, SHOWS_WITHIN, Bisection


def search(count, verdict):
    """Search `count` revisions, whose runs end as `verdict(name)` says; None: it is skipped."""
    progress = Bisection([f"r{number}" for number in range(count)])
    for revision in islice(iter(progress.next, None), 400):
        ended = verdict(revision.name)
        if ended is None:
            revision.skipped = "it does not build"
        else:
            revision.add(ended, "too few operations")
    return progress


def bad_from(first):
    return lambda name: Verdict.INVALID if int(name[1:]) >= first else Verdict.VALID


@pytest.mark.parametrize(("count", "first"), [(2, 1), (9, 1), (9, 4), (9, 8)])
def test_the_first_bad_revision_is_named(count, first):
    conclusion = search(count, bad_from(first)).conclusion("first bad commit")
    assert conclusion.exit_code == 0
    assert conclusion.suspects == [f"r{first}"]
    assert conclusion.sentence.startswith(f"r{first} is the first bad commit: invalid in ")


def test_skipped_revisions_before_it_stay_suspects():
    verdict = bad_from(5)
    progress = search(9, lambda name: None if name in ("r3", "r4") else verdict(name))
    conclusion = progress.conclusion("first bad commit")
    assert conclusion.suspects == ["r3", "r4", "r5"]
    assert conclusion.sentence.startswith("cannot decide between these 3 revisions: r3, r4, r5")
    assert conclusion.exit_code == 3


def test_runs_without_a_verdict_count_as_neither():
    verdict = bad_from(5)
    progress = search(9, lambda name: Verdict.UNKNOWN if name == "r4" else verdict(name))
    skipped = progress.revisions[4]
    assert (skipped.runs, skipped.inconclusive) == (0, INCONCLUSIVE_MAX)
    assert "too few operations" in skipped.skipped
    assert progress.conclusion("").suspects == ["r4", "r5"]


@pytest.mark.parametrize(
    ("verdict", "sentence", "code"),
    [
        (bad_from(0), "r0 is not good: invalid in 1 of 1 runs", 3),
        (bad_from(9), f"r8 is not bad: invalid in 0 of {SHOWS_WITHIN} runs", 3),
        (lambda name: None, "r8 cannot be tested: it does not build", 4),
    ],
)
def test_ends_that_allow_no_search_are_reported(verdict, sentence, code):
    conclusion = search(9, verdict).conclusion("")
    assert (conclusion.sentence, conclusion.exit_code) == (sentence, code)
    assert conclusion.suspects == []


def test_an_early_end_tells_what_is_known():
    progress = Bisection(["a", "b", "c"])
    early = progress.conclusion("", "interrupted").sentence
    assert early == "c was invalid in 0 of 0 runs (interrupted)"
    for verdict in (Verdict.INVALID, Verdict.VALID):
        progress.next().add(verdict, "")
    early = progress.conclusion("", "interrupted").sentence
    assert early == "cannot decide between these 3 revisions: a, b, c (interrupted)"


def test_an_answer_is_confirmed_on_both_sides():
    good, bad = search(9, bad_from(5)).revisions[4:6]
    assert (good.invalid, good.runs) == (0, SHOWS_WITHIN)
    assert bad.invalid >= 2


def test_a_revision_that_fails_only_once_is_not_named():
    verdict, flukes = bad_from(5), [Verdict.INVALID]
    progress = search(6, lambda name: flukes.pop() if name == "r4" and flukes else verdict(name))
    assert progress.conclusion("").exit_code == 3


def test_a_search_that_ends_before_the_confirmation_names_nothing():
    progress, verdict = Bisection(["r0", "r1"]), bad_from(1)
    for _ in range(SHOWS_WITHIN):
        revision = progress.next()
        revision.add(verdict(revision.name), "")
    conclusion = progress.conclusion("first bad commit", "interrupted")
    assert (conclusion.exit_code, conclusion.suspects) == (3, [])
    assert conclusion.sentence.startswith(
        "r1 may be the first bad commit, but this is not confirmed yet"
    )


def test_a_revision_that_makes_the_bug_frequent_is_not_blamed():
    # benchmarks/bisection.py measures how often. Without the confirmation half of them are wrong.
    rng = random.Random(1)
    rates = {f"r{n}": 0 if n < 3 else 0.2 if n < 6 else 1 for n in range(9)}
    for _ in range(20):
        progress = search(
            9, lambda name: Verdict.INVALID if rng.random() < rates[name] else Verdict.VALID
        )
        assert progress.conclusion("").suspects == ["r3"]


def by_kind(kinds, **options):
    """Search revisions of which each run has the findings that `kinds` lists for them."""
    progress = Bisection([str(number) for number in range(len(kinds))], **options)
    while (revision := progress.next()) is not None:
        found = kinds[int(revision.name)].split()
        progress.add(revision, Verdict.INVALID if found else Verdict.VALID, "", found)
    return progress.conclusion("")


@pytest.mark.parametrize(
    ("kinds", "options", "suspects"),
    [
        (["", "crash", "crash", "crash", "", "lost", "lost"], {}, ["5"]),
        (["", "", "crash lost", "lost"], {}, ["2"]),
        (["", "", "crash", "lost", "lost"], {}, ["2", "3"]),  # the crash may hide the loss
        (["", "crash", "lost crash"], {"kind": "crash"}, ["1"]),
        (["", "crash", "crash"], {"kind": "lsot"}, []),
    ],
)
def test_one_kind_of_finding_is_followed(kinds, options, suspects):
    assert by_kind(kinds, **options).suspects == suspects


def test_a_write_that_is_only_known_to_be_missing_counts_as_the_loss_that_is_followed():
    progress = Bisection(["a", "b"], kind="lost")
    revision = progress.next()
    for kind in ("missing", "stale"):
        progress.add(revision, Verdict.INVALID, "", [kind])
    assert (revision.invalid, revision.other_kinds) == (1, {"stale": 1})
