"""Where a night stands among the others: its branch, its commit and its attempt."""

import os
from collections.abc import Mapping, Sequence
from contextlib import suppress
from itertools import dropwhile
from pathlib import Path
from typing import NamedTuple

import msgspec

from labrys.checkers.verdict import Verdict
from labrys.control.spec.project.git import FAILED, call
from labrys.control.store.provenance.record import tested_checkout
from labrys.control.suite.cells import Suite
from labrys.control.suite.earlier import PastNight, Stored, earlier_nights
from labrys.control.suite.summary import Summary
from labrys.control.suite.trends.nights import commit_text


class Origin(NamedTuple):
    """The fields of `Summary` that come from the checkout and the CI system."""

    commit: str | None
    dirty: bool | None
    repository: str
    branch: str | None
    committed_s: int | None
    ci_run: str | None
    attempt: str | None


def origin_of(suite: Suite, environ: Mapping[str, str]) -> Origin:
    """Return what tonight's run of a suite tests, and in which job."""
    top, checkout = tested_checkout([cell.spec for cell in suite.cells])
    branch, committed_s = "", None
    if top is not None:
        with suppress(*FAILED, ValueError):
            branch = call(top, "branch", "--show-current").strip()
            committed_s = int(call(top, "log", "-1", "--no-show-signature", "--format=%ct"))
    run, attempt = environ.get("GITHUB_RUN_ID"), environ.get("GITHUB_RUN_ATTEMPT", "1")
    return Origin(
        commit=checkout.commit,
        dirty=None if checkout.changed is None else bool(checkout.changed),
        repository=os.path.relpath(top or "."),
        branch=branch or environ.get("GITHUB_REF_NAME") or environ.get("CI_COMMIT_REF_NAME"),
        committed_s=committed_s,
        ci_run=run or environ.get("CI_PIPELINE_ID"),
        attempt=f"run {run}, attempt {attempt}" if run else environ.get("CI_JOB_URL"),
    )


def with_standing(summary: Summary, folder: Path) -> Summary:
    """Return the summary of the night in `folder` with the reason why it does not count, if any."""
    nights = [night for _, night in earlier_nights(folder, {}, summary.branch) if night.runs]
    newest = next((night for night in nights if night.commit), None)
    why = None
    if newest and newest.commit and _is_older(summary, newest, nights):
        why = f"tests an older commit than {commit_text(newest.commit, None)}"
    elif first := next((night for night in nights if _repeats(summary, night)), None):
        why = f"repeats an earlier one ({first.attempt})"
    return msgspec.structs.replace(summary, set_aside=why)


def nights_before(summary: Summary, folder: Path) -> list[Stored]:
    """Return the nights of its branch up to its commit, the newest first."""
    stored = [*earlier_nights(folder, summary.renamed, summary.branch)]
    if not summary.set_aside:
        return stored
    nights = [night for _, night in stored]
    return [*dropwhile(lambda each: _is_older(summary, each[1], nights), stored)]


def _is_older(summary: Summary, other: PastNight, nights: Sequence[PastNight]) -> bool:
    """Whether tonight's commit precedes that of the `other` one of these nights."""
    own, theirs = summary.commit, other.commit
    if not own or not theirs or own == theirs:
        return False
    with suppress(*FAILED):  # A shallow clone lacks the other commit.
        words = "merge-base", "--end-of-options", own, theirs
        base = summary.committed_s and call(Path(summary.repository), *words).strip()
        if base in (own, theirs):
            return base == own
    if summary.committed_s and other.committed_s and summary.committed_s != other.committed_s:
        return summary.committed_s < other.committed_s
    first_tested = [*dict.fromkeys(night.commit for night in reversed(nights))]
    return own in first_tested[: first_tested.index(theirs)]


def _repeats(summary: Summary, other: PastNight) -> bool:
    """Whether `other` is another attempt of tonight's job, and has come to a result."""
    return (
        summary.ci_run is not None
        and (other.ci_run, other.seed, other.shard) == (summary.ci_run, summary.seed, summary.shard)
        and other.attempt != summary.attempt
        and other.has_ended
        and any(run.verdict in (Verdict.VALID, Verdict.INVALID) for run in other.runs)
    )
