"""Options of the test command, and what every test may rely on."""

import gc
import signal
from collections import Counter
from collections.abc import Callable, Generator, Iterator
from functools import cache
from pathlib import Path
from types import SimpleNamespace

import pytest
from hypothesis import HealthCheck, settings
from tests import costs, needs, tiers
from tests.any_size import judge_twice
from tests.containers import compose_command
from tests.containers.sharing import SharedEngine
from tests.control.viewer.viewer_runs import Runs
from tests.fork_server import ForkServers, pin_seeds, warm_up
from tests.matrix.table import printed
from tests.process_guard import ProcessGuard

from labrys.control.base.secrets import masking

# A test asserts no time, and a busy machine is not a bug. Only `make nightly` draws new examples.
_PATIENT = {"deadline": None, "suppress_health_check": [HealthCheck.too_slow]}
settings.register_profile("nightly", derandomize=False, print_blob=True, **_PATIENT)
settings.register_profile("labrys", derandomize=True, **_PATIENT)
settings.load_profile("labrys")
compose_command.put_on_path()

_TESTS = Path(__file__).parent
_INTEGRATION_FOLDERS = {
    _TESTS / "browser": "browser",
    _TESTS / "containers": "docker",
    _TESTS / "control/sim/linux": "simulator",
    _TESTS / "control/sim/native": "native",
    _TESTS / "control/sim/programs": "simulator",
}
"""Every test in these folders is marked `integration`, with this requirement."""
_OF_RULES = {
    _TESTS / folder
    for folder in (
        "control/judging",
        "control/maelstrom",
        "control/experiments/causes",
        "control/experiments/replay",
        "control/run",
        "promises",
    )
}
"""These folders test the verdict rules, so their tests get the fixture `any_size`."""
_guard = ProcessGuard()


def pytest_addoption(parser: pytest.Parser) -> None:
    """Add the options of the tiers, `--regenerate-transcripts`, `--schedules` and `--histories`."""
    tiers.add_options(parser)
    costs.add_options(parser)
    parser.addoption(
        "--regenerate-transcripts",
        action="store_true",
        help="write what the commands in tests/node/transcripts lead to now, to be read as a diff",
    )
    parser.addoption(
        "--any-size",
        action="store_true",
        help="judge the runs of all tests a second time, as long histories",
    )
    parser.addoption(
        "--schedules",
        type=int,
        default=1,
        metavar="FACTOR",
        help="play so many times as many random schedules against the Raft core",
    )
    parser.addoption(
        "--histories",
        type=int,
        default=2_500,
        metavar="COUNT",
        help="judge so many random histories of every model against the oracle",
    )


def pytest_configure(config: pytest.Config) -> None:
    """Select and order the tests by cost, watch for processes, and let workers share Docker."""
    config.pluginmanager.register(tiers.Tiers(config, _TESTS))
    config.pluginmanager.register(costs.Recorder(config, _TESTS / "durations.json"))
    config.pluginmanager.register(_guard)
    of_all_workers = Path(config.option.basetemp).parent if hasattr(config, "workerinput") else None
    config.pluginmanager.register(SharedEngine(of_all_workers))


@pytest.hookimpl(wrapper=True)
def pytest_collection() -> Generator[None, object, object]:
    """Keep the collector of garbage away from the tests themselves, which stay to the end.

    After that let it run seldom: its usual pace slows the tests that compute.
    """
    gc.disable()
    try:
        return (yield)
    finally:
        gc.freeze()
        gc.set_threshold(20_000)
        gc.enable()


def pytest_itemcollected(item: pytest.Item) -> None:
    """Mark the tests of whole folders."""
    folders = _folders_of(item.path)
    is_twice = item.config.getoption("--any-size") or not _OF_RULES.isdisjoint(folders)
    if is_twice and "any_size" not in item.fixturenames:
        item.fixturenames.append("any_size")
    for folder in _INTEGRATION_FOLDERS.keys() & folders:
        item.add_marker(pytest.mark.integration(needs=_INTEGRATION_FOLDERS[folder]))


@cache
def _folders_of(file: Path) -> set[Path]:
    return set(file.parents)


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """Print the cells of the matrix that ran, and how many tests were skipped for each reason."""
    reports = [*terminalreporter.getreports("passed"), *terminalreporter.getreports("failed")]
    cells = [cell for each in reports for name, cell in each.user_properties if name == "matrix"]
    if cells:
        terminalreporter.section("the matrix")
        for line in printed({tuple(cell): outcome for *cell, outcome in cells}):
            terminalreporter.line(line)
    if skipped := Counter(each.longrepr[2] for each in terminalreporter.getreports("skipped")):
        terminalreporter.section("skipped tests by reason")
        for reason, count in skipped.most_common():
            terminalreporter.line(f"{count:7}  {reason.partition(': ')[2]}")  # without "Skipped: "


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    """Skip a test whose requirements are missing, and undo what Hypothesis leaves."""
    gc.callbacks.clear()  # they would swallow what a signal raises at a limit of time or memory
    pin_seeds(item.path.name)  # for the fixtures that the tests of a module share
    needs.require(*needs.of(item))


@pytest.fixture
def any_size() -> Iterator[None]:
    """Require that each run gets the same results as a short and as a long history."""
    differences: list[tuple[object, object]] = []
    with pytest.MonkeyPatch.context() as patch:
        judge_twice(patch, differences)
        yield
    for short, long in differences:
        assert long == short


_SHARES = {"first": (0, 10), "more": (10, 20), "first and more": (0, 20), "others": (20, 100)}
"""In percent."""


@pytest.fixture(
    params=[
        "first",
        "more",
        pytest.param("others", marks=pytest.mark.nightly),
    ]
)
def share(request: pytest.FixtureRequest) -> Callable[[int], range]:
    """Return a function that gives this case its share of a test's seeds."""

    def of(count: int) -> range:
        begin, end = _SHARES[request.param]
        return range(count * begin // 100, count * end // 100)

    return of


@pytest.fixture
def histories(request: pytest.FixtureRequest, share: Callable[[int], range]) -> range:
    """The seeds of the random histories that a test judges."""
    return share(request.config.getoption("--histories"))


@pytest.fixture(scope="session", autouse=True)
def signals_end_a_process() -> Iterator[None]:
    """Take SIGHUP and SIGINT as usual, here and in what is started: under nohup or in the
    background they would be ignored."""
    usual = {signal.SIGHUP: signal.SIG_DFL, signal.SIGINT: signal.default_int_handler}
    before = {number: signal.signal(number, usual[number]) for number in usual}
    yield
    for number, handler in before.items():
        signal.signal(number, handler)


@pytest.fixture(scope="session")
def fork_servers(signals_end_a_process: None) -> Iterator[ForkServers]:
    with _guard.allowed():
        warm_up()  # for the runs that this process forks
    with ForkServers().installed() as servers:
        yield servers


@pytest.fixture(autouse=True)
def commands_start_quickly(request: pytest.FixtureRequest, fork_servers: ForkServers) -> None:
    """Fork the commands of a test from a server, unless it is marked `fresh_interpreter`."""
    fork_servers.is_enabled = request.node.get_closest_marker("fresh_interpreter") is None


@pytest.fixture(autouse=True)
def seeds_repeat(request: pytest.FixtureRequest) -> None:
    """Give a test that sets no seed the same seeds every time, whatever the order of the tests."""
    pin_seeds(request.node.name)


@pytest.fixture
def runs(tmp_path: Path) -> Iterator[Runs]:
    """Return a runs directory with everything that may lie in one."""
    made = Runs(tmp_path / "runs")
    yield made
    made.end()


@pytest.fixture
def assumed_kernel(monkeypatch):
    """Let a hunt draw its seeds as if the native kernel worked, without trying that out."""
    stand_in = SimpleNamespace(obstacle=lambda: None)
    monkeypatch.setattr("labrys.control.hunt.strategies.subject.requirements", stand_in)


@pytest.fixture(autouse=True, scope="module")
def _forget_credentials():
    """A process masks what it has learned for ever, which must not reach other modules' tests."""
    yield
    masking.adopt({})
