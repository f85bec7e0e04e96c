"""`labrys bisect`: run a test on one revision after the other until the first bad one is clear."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, suppress
from functools import partial
from pathlib import Path
from typing import Any, Final

import click
import msgspec

from labrys.checkers import kinds
from labrys.checkers.run.errors import FAILED_ASSERT
from labrys.checkers.verdict import Verdict
from labrys.control.base.interruption import Interrupted, Interruption, unless_interrupted
from labrys.control.environments import registry as environments
from labrys.control.errors import EXIT_INTERRUPTED, LabrysError
from labrys.control.experiments.attempt import Ended, run_forked
from labrys.control.experiments.bisection.commits import commits
from labrys.control.experiments.bisection.progress import (
    SHOWS_WITHIN,
    Bisection,
    Conclusion,
    Revision,
)
from labrys.control.experiments.bisection.revisions import Releases, Revisions
from labrys.control.experiments.bisection.search import RUNS_MAX
from labrys.control.experiments.single import without_impossible
from labrys.control.report.labels import one_line
from labrys.control.report.terminal import text
from labrys.control.scenario.resolve import resolve
from labrys.control.spec.spec import Spec
from labrys.control.store.run_directory import RunDirectory

_NAME_CHARS_MAX: Final = 80
_BROAD_KINDS: Final = (kinds.NO_ORDER, kinds.CRASH, kinds.ASSERTION, FAILED_ASSERT)
"""Unrelated bugs share these kinds of findings."""


def bisect_and_print(
    fields: Mapping[str, Any],
    runs_dir: Path,
    *,
    version: str | None,
    git: tuple[Path, str] | None,
    build: str | None,
    tries: int,
    as_json: bool,
    kind: str | None = None,
    confirm: int = SHOWS_WITHIN,
) -> int:
    """Find the first bad release (`version`) or commit (`git`); return the exit code.

    Ends after `tries` runs; see `Bisection` for `kind` and `confirm`. Raises
    UsageError for a test that cannot run.
    """
    say = partial(click.echo, err=as_json)
    interruption = Interruption()
    runs_dir = runs_dir.absolute()  # A commit may be tested from its worktree.
    with ExitStack() as stack:
        revisions: Revisions
        if git is not None:
            revisions = stack.enter_context(commits(*git, build, interruption))
        else:
            assert version is not None, "there is something to search"
            revisions = Releases(version, fields)
        spec = resolve(fields)
        spec = msgspec.structs.replace(spec, env=environments.choose(spec.env, say))
        spec = without_impossible(spec, say)
        names = revisions.names
        say(text.first_line(msgspec.to_builtins(spec)))
        say(f"bisect     {len(names)} {revisions.noun}s, {names[0]} to {names[-1]}")
        progress = Bisection(names, kind=kind, confirm=confirm)
        stack.enter_context(interruption.installed())
        count = 0
        while (revision := progress.next()) is not None and count < tries:
            seeded = _with_seed(spec, revision, count)
            ended = _run(progress, revisions, revision, seeded, runs_dir, interruption)
            if interruption.count:
                break
            count += ended is not None
            _show(revision, ended, seeded, as_json=as_json)
            if kind is None and (kind := progress.kind) is not None:
                say(
                    f"follow     only findings of the kind {kind} count as failures; use --kind to "
                    "choose another kind"
                )
    more = min(2 * tries, RUNS_MAX)
    why_over = f"--tries {more} continues longer" if more > tries else f"after {tries} runs"
    why_over = "interrupted" if interruption.count else why_over
    if progress.next() is None:
        why_over = ""
    conclusion = progress.conclusion(revisions.sought, why_over)
    code = EXIT_INTERRUPTED if interruption.count else conclusion.exit_code
    if as_json:
        facts = {
            "conclusion": conclusion.sentence,
            "kind": progress.kind,
            "suspects": conclusion.suspects,
            "revisions": progress.revisions,
            "exit": code,
        }
        click.echo(msgspec.json.encode(facts))
    else:
        for line in _table(progress, revisions.noun, conclusion):
            click.echo(line)
        click.echo(f"labrys: {conclusion.sentence}  exit {code}")
    return code


def _with_seed(spec: Spec, revision: Revision, count: int) -> Spec:
    """Return the test with a seed of its own, so that each run is independent of the others."""
    assert spec.seed is not None, "only a resolved spec can be run"
    assert spec.name is not None, "only a resolved spec can be run"
    name = f"{spec.name[: _NAME_CHARS_MAX - len(revision.name) - 1]}-{revision.name}"
    return msgspec.structs.replace(spec, name=name, seed=spec.seed + count)


def _run(
    progress: Bisection,
    revisions: Revisions,
    revision: Revision,
    spec: Spec,
    runs_dir: Path,
    interruption: Interruption,
) -> Ended | None:
    """Run a revision once and add the result; return None if it is skipped. Only runs that are not
    valid are kept."""
    try:
        with unless_interrupted(interruption):
            prepared = revisions.prepare(revision.name, spec)
    except Interrupted:
        return None
    except LabrysError as error:
        if not interruption.count:  # which ends downloads and builds, too
            revision.skipped = one_line(str(error))
        return None
    ended = run_forked(prepared, runs_dir, interruption)
    invalid = revision.invalid
    if not interruption.count:
        progress.add(revision, ended.verdict, ended.why, _labels(ended, progress.kind))
    if ended.path is None:
        return ended
    run = RunDirectory(Path(ended.path))
    if ended.verdict is not Verdict.VALID:
        run.call_latest()
        revision.path = ended.path if revision.invalid > invalid else revision.path
        return ended
    run.remove()
    with suppress(OSError):  # other runs of this revision are kept
        run.path.parent.rmdir()
    return msgspec.structs.replace(ended, path=None)


def _labels(ended: Ended, followed: str | None) -> Sequence[str]:
    """Return what each failure of a run counts as: its kind, or its name if the kind says little.

    A failure that the user has chosen by its kind or by a name counts as that choice.
    """
    labels = [
        followed
        if followed and (each.kind == followed or each.is_among([followed]))
        else (each.name if each.kind in _BROAD_KINDS else each.kind)
        for each in ended.failures
    ]
    return [*dict.fromkeys(labels)] or ended.kinds


def _show(revision: Revision, ended: Ended | None, spec: Spec, *, as_json: bool) -> None:
    if as_json:
        result = {} if ended is None else {"seed": spec.seed, **msgspec.to_builtins(ended)}
        facts = {"revision": revision.name, "skipped": revision.skipped, **result}
        click.echo(msgspec.json.encode(facts))
        return
    if ended is None:
        click.echo(f"{revision.name:<12}skipped  {revision.skipped}")
        return
    click.echo(
        f"{revision.name:<12}{ended.verdict.shown:<9}{revision.ratio:<10}{ended.why}".rstrip()
    )


def _table(progress: Bisection, noun: str, conclusion: Conclusion) -> Iterator[str]:
    """Yield a line for each revision that was tried, and where the report of the culprit is."""
    yield f"\n{noun:<12}invalid" + (f" ({progress.kind})" if progress.kind else "")
    for each in progress.revisions:
        more = [f"{each.inconclusive} not counted"] if each.inconclusive else []
        more += [f"{count} with --kind {kind}" for kind, count in each.other_kinds.items()]
        more += [f"skipped: {each.skipped}"] if each.skipped else []
        if each.runs or more:
            yield f"{each.name:<12}{each.ratio:<10}{'; '.join(more)}".rstrip()
    for each in progress.revisions:
        if [each.name] == conclusion.suspects:
            yield f"report     {each.path}/report.html"
