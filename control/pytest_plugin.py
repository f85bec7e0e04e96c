"""The pytest plugin: runs as tests, and clusters for tests that inject faults themselves.

pytest loads this module in every session, so other modules are imported only when a test uses
labrys. See docs/pytest.md.
"""

import os
import re
import shlex
from collections.abc import Generator, Iterator
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, NoReturn

import pytest

if TYPE_CHECKING:
    from labrys.control.judging.failures.triage import Triage
    from labrys.control.testing.cluster import Cluster, Judged
    from labrys.control.testing.marked import Run, Wishes

MARK: Final = "labrys"
_RUN, _CLUSTER = "labrys_run", "cluster"
_MADE: Final = pytest.StashKey["Cluster"]()
_APPEARED: Final = pytest.StashKey[dict[str, bool]]()
"""For each known bug: whether a test has shown it."""
_NAME_CHARS_MAX: Final = 80
_HELP: Final = (
    "labrys(workload=..., faults=..., time_limit=..., env=..., nodes=..., ...): run a labrys test, "
    "and fail unless its verdict is valid. Accepts any spec field. If the test uses the `cluster` "
    "fixture, the arguments configure that cluster instead."
)


def pytest_addoption(parser: pytest.Parser) -> None:
    """Add the options, all of which begin with `--labrys-`."""
    group = parser.getgroup("labrys", "labrys: fault injection")
    group.addoption(
        "--labrys-env",
        metavar="ENV",
        help="where the nodes run: auto, docker, netns, ssh or sim; overrides @pytest.mark.labrys "
        "(default: netns if it works, otherwise sim)",
    )
    group.addoption(
        "--labrys-seed",
        type=int,
        metavar="N",
        help="the random seed; overrides @pytest.mark.labrys (default: random)",
    )
    group.addoption(
        "--labrys-runs-dir",
        default="runs",
        metavar="DIR",
        help="folder where runs are stored (default: runs)",
    )
    group.addoption(
        "--labrys-unknown",
        choices=("fail", "xfail", "skip"),
        default="fail",
        help="how to report a test whose verdict is unknown (default: fail); such a test never "
        "counts as passed",
    )


def pytest_configure(config: pytest.Config) -> None:
    """Register the mark, and keep pytest from compiling all of labrys again."""
    config.addinivalue_line("markers", _HELP)
    # pytest rewrites the asserts of every package with a plugin, and has no public way to opt out.
    marked: set[str] = getattr(config.pluginmanager.rewrite_hook, "_must_rewrite", set())
    marked -= {name for name in marked if name.partition(".")[0] == "labrys"}


def pytest_itemcollected(item: pytest.Item) -> None:
    """Run the test of a mark, unless the test function uses a cluster."""
    if isinstance(item, pytest.Function) and item.get_closest_marker(MARK) is not None:
        names = item.fixturenames
        if _CLUSTER not in names and _RUN not in names:
            names.append(_RUN)


@pytest.fixture
def labrys_run(request: pytest.FixtureRequest) -> "Run":
    """The run of a test with the mark `labrys`: its verdict, results, history and directory."""
    from labrys.checkers.verdict import Verdict
    from labrys.control.errors import LabrysError
    from labrys.control.judging.failures.known_bugs import hidden_line
    from labrys.control.testing.marked import run_marked

    try:
        run = run_marked(_name(request.node), _given(request.node), _wishes(request.node))
    except LabrysError as error:
        pytest.fail(f"labrys: error: {error}", pytrace=False)
    request.node.user_properties += [(MARK, line) for line in run._remarks]
    for name, sentence in run._hidden.items():
        request.config.stash.setdefault(_APPEARED, {})[name] = True
        request.node.user_properties.append((MARK, hidden_line(name, sentence)))
    if run.verdict is Verdict.ERROR:
        # In the set-up, so that pytest calls it an error and not a failure.
        _fail(run)
    return run


@pytest.fixture
def cluster(request: pytest.FixtureRequest) -> "Iterator[Cluster]":
    """A running cluster to inject faults into; the operations of its clients are checked after the
    test."""
    from labrys.control.errors import LabrysError
    from labrys.control.testing.marked import make_cluster

    node = request.node
    try:
        made = make_cluster(_name(node), _given(node), _wishes(node), _command(node))
        try:
            made.begin()
        except BaseException as error:
            made.end()
            if isinstance(error, LabrysError):
                error.add_note(f"the logs of the nodes are in {made.run.path}/nodes")
            raise
    except LabrysError as error:
        notes = "".join(f"\n  {note}" for note in getattr(error, "__notes__", ()))
        pytest.fail(f"labrys: error: {error}{notes}", pytrace=False)
    node.stash[_MADE] = made
    try:
        yield made
    finally:
        made.end()
        if made.failures:
            pytest.fail(f"labrys: error: {'; '.join(made.failures)}", pytrace=False)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item: pytest.Item) -> Generator[None, None, None]:
    """Fail before the test for the verdict of its run, after it for that of its cluster."""
    __tracebackhide__ = True  # tests without labrys pass here, too
    run: Run | None = getattr(item, "funcargs", {}).get(_RUN)
    if run is not None:
        _conclude(item, run)
    made = item.stash.get(_MADE, None)
    try:
        yield
    except (Exception, pytest.fail.Exception) as error:
        if made is None:
            raise
        judged = made.conclude()
        if judged.verdict == "invalid":
            # The verdict matters more than the error of the test function that it caused.
            _fail(judged, f"The test failed, too: {type(error).__name__}: {error}")
        item.add_report_section("call", "labrys", judged.told)
        raise
    if made is not None:
        judged = made.conclude()
        if not (made.failures and judged.verdict == "error"):  # the fixture reports those
            _conclude(item, judged)


def _conclude(item: pytest.Item, judged: "Run | Judged") -> None:
    from labrys.checkers.verdict import Verdict
    from labrys.control.judging.failures.triage import Standing

    sorted_out = _triage(item, judged)
    if judged.verdict is Verdict.VALID:
        return
    if sorted_out.has_only_known_bugs:
        if sorted_out.standing is Standing.PASSED:
            pytest.xfail(f"known bug: {', '.join(sorted_out.accepted_as.values())}")
        _fail(judged, "These bugs are known, but they kept the other checks from a verdict.")
    how = item.config.getoption("--labrys-unknown")
    if judged.verdict is Verdict.UNKNOWN and how == "xfail":
        pytest.xfail(judged.reason)
    if judged.verdict is Verdict.UNKNOWN and how == "skip":
        pytest.skip(f"unknown: {judged.reason}")
    _fail(judged, *(f"Named {each.narrow_name}" for each in sorted_out.new))


def _triage(item: pytest.Item, judged: "Run | Judged") -> "Triage":
    """Sort the failures of a test, and note which of the project's known bugs have appeared."""
    from labrys.control.errors import LabrysError
    from labrys.control.judging.failures.known_bugs import hidden_line, known_bugs
    from labrys.control.judging.failures.triage import triage

    try:
        listed = known_bugs()
    except LabrysError as error:
        pytest.fail(f"labrys: error: {error}", pytrace=False)
    sorted_out = triage(judged._judgement, listed)
    appeared = item.config.stash.setdefault(_APPEARED, {})
    for name in listed:
        appeared[name] = appeared.get(name, False) or name in sorted_out.accepted_as.values()
    item.user_properties += [
        (MARK, hidden_line(sorted_out.accepted_as[each.name], each.sentence))
        for each in judged._judgement.failures
        if each.name in sorted_out.accepted_as
    ]
    return sorted_out


def pytest_terminal_summary(terminalreporter: "pytest.TerminalReporter") -> None:
    """Print the remarks about each test, and name the known bugs that no test has shown."""
    for report in terminalreporter.stats.get("", ()):  # the reports of set-ups and tear-downs
        for name, line in report.user_properties if report.when == "teardown" else ():
            if name == MARK:
                terminalreporter.write_line(f"labrys: {report.nodeid}: {line}")
    if appeared := terminalreporter.config.stash.get(_APPEARED, None):
        from labrys.control.judging.failures.known_bugs import absent_lines

        for line in absent_lines(appeared, [name for name in appeared if appeared[name]]):
            terminalreporter.write_line(f"labrys: {line}")


def _fail(judged: "Run | Judged", *more: str) -> NoReturn:
    # The first line is in pytest's summary.
    first = f"{judged.verdict.upper()}: {judged.reason}"
    # The first line has the reason, because pytest's summary shows only that line.
    rest = [line for line in judged.told.splitlines() if line.strip() not in judged.reason]
    pytest.fail("\n".join([first, *more, *rest]), pytrace=False)


def _name(item: pytest.Item) -> str:
    """Return the name of the folder of a test's runs."""
    return re.sub(r"[^A-Za-z0-9._,+-]+", "-", item.name).strip("-")[:_NAME_CHARS_MAX]


def _command(item: pytest.Item) -> str:
    """Return the command that runs a test, from the folder in which pytest was started."""
    file = os.path.relpath(item.path, item.config.invocation_params.dir)
    return shlex.join(["pytest", f"{file}::{item.nodeid.partition('::')[2]}"])


def _given(item: pytest.Item) -> dict[str, Any]:
    """Return the fields of the test's marks; a mark nearer to the test overrides the others."""
    given: dict[str, Any] = {}
    for mark in reversed(list(item.iter_markers(MARK))):
        if mark.args:
            from labrys.control.errors import UsageError

            raise UsageError(f"labrys mark: write field=value, not {mark.args[0]!r}")
        given |= mark.kwargs
    return given


def _wishes(item: pytest.Item) -> "Wishes":
    from labrys.control.testing.marked import Wishes

    config, (file, line, _) = item.config, item.location
    return Wishes(
        runs_dir=config.invocation_params.dir / Path(config.getoption("--labrys-runs-dir")),
        env=config.getoption("--labrys-env"),
        seed=config.getoption("--labrys-seed"),
        _place=file if line is None else f"{file}:{line + 1}",
    )
