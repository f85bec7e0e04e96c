"""A pytest plugin that measures what each case costs, and records it in `durations.json`.

The file holds the CPU and wall seconds of every case that is not cheap. A case that is not in it,
such as a new one, counts as cheap.
"""

import json
import resource
import time
import zlib
from collections import Counter, defaultdict
from collections.abc import Generator, Iterable, Mapping
from pathlib import Path
from typing import Any, NamedTuple

import pytest

CHEAP_S = 0.03
"""A case that weighs less is cheap."""
_LONGEST_NAME = 150
_TEARDOWN = "end of the file"


class Cost(NamedTuple):
    cpu_s: float = 0
    """Including child processes, but not the work inside containers."""
    wall_s: float = 0

    @property
    def weight(self) -> float:
        """Waiting counts for little, because other tests run meanwhile."""
        return self.cpu_s + self.wall_s / 10

    def plus(self, other: "Cost", times: float = 1) -> "Cost":
        return Cost(self.cpu_s + other.cpu_s * times, self.wall_s + other.wall_s * times)


class Case(NamedTuple):
    file: str
    name: str
    """With its class and parameters."""


def read(path: Path) -> dict[Case, Cost]:
    """Return the recorded costs."""
    files = json.loads(path.read_text())
    return {Case(file, name): Cost(*files[file][name]) for file in files for name in files[file]}


def write(path: Path, costs: Mapping[Case, Cost]) -> None:
    """Write one line per case, in a fixed order."""
    files = defaultdict(list)
    for case, cost in sorted(costs.items()):
        files[case.file].append(f" {json.dumps(case.name)}: [{cost.cpu_s:g}, {cost.wall_s:g}]")
    blocks = (f'"{file}": {{\n' + ",\n".join(lines) + "\n}" for file, lines in files.items())
    path.write_text("{\n" + ",\n".join(blocks) + "\n}\n")


def merged(recorded: Mapping[Case, Cost], measured: Mapping[Case, Cost]) -> dict[Case, Cost]:
    """Update the record, but ignore differences of up to a third, which are noise."""
    costs = dict(recorded)
    for case, new in measured.items():
        pairs = zip(costs.get(case, Cost()), new, strict=True)
        if case in costs and all(abs(old - now) <= max(old / 3, 0.01) for old, now in pairs):
            continue
        if new.weight < CHEAP_S:
            costs.pop(case, None)
        else:
            costs[case] = Cost(*(round(float(f"{seconds:.2g}"), 2) for seconds in new))
    return costs


def add_options(parser: pytest.Parser) -> None:
    """Add `--record-durations`."""
    parser.addoption(
        "--record-durations",
        action="store_true",
        help="merge the costs of the cases that pass into tests/durations.json",
    )


class Recorder:
    """The plugin. Under xdist the workers measure, and the reports carry the costs back."""

    def __init__(self, config: pytest.Config, path: Path) -> None:
        self._config, self._path = config, path
        self._gone: set[Case] = set()
        self._began = _now()
        self._set_up: dict[str, Cost] = {}
        self._reports: list[Any] = []

    @pytest.hookimpl(wrapper=True)
    def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> Generator[None]:
        """Find the recorded cases that no longer exist, before any are deselected."""
        if self._config.getoption("--record-durations") and not names_tests(self._config):
            cases = set(map(case_of, items))
            files = {case.file for case in cases}
            self._gone = {case for case in read(self._path) if case.file in files} - cases
        return (yield)

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_setup(self) -> Generator[None]:
        self._began, self._set_up = _now(), {}
        return (yield)

    @pytest.hookimpl(wrapper=True)
    def pytest_fixture_setup(self, fixturedef: pytest.FixtureDef[Any]) -> Generator[None, Any, Any]:
        """Measure a shared fixture apart from the test that happens to need it first."""
        if fixturedef.scope == "function":
            return (yield)
        began, before = _now(), _sum(self._set_up.values())
        try:
            return (yield)
        finally:
            nested = _sum(self._set_up.values()).plus(before, -1)
            self._set_up[fixturedef.argname] = _now().plus(began, -1).plus(nested, -1)

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_teardown(
        self, item: pytest.Item, nextitem: pytest.Item | None
    ) -> Generator[None]:
        """Charge the end of shared fixtures to the whole file, not to its last test."""
        began = _now()
        try:
            return (yield)
        finally:
            if nextitem is None:  # the fixtures of the session end too, and belong to no file
                self._began = self._began.plus(_now().plus(began, -1))
            elif nextitem.path != item.path:
                self._set_up[_TEARDOWN] = _now().plus(began, -1)

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self, item: pytest.Function) -> Generator[None, Any, Any]:
        report = yield
        if report.when == "teardown":
            report.measured = {
                "case": tuple(case_of(item)),
                "cost": tuple(_now().plus(self._began, -1).plus(_sum(self._set_up.values()), -1)),
                "set up": {name: tuple(cost) for name, cost in self._set_up.items()},
                "uses": [*{*item.fixturenames, *self._set_up, _TEARDOWN}],
            }
        return report

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if not hasattr(self._config, "workerinput"):
            self._reports.append(report)

    @pytest.hookimpl(optionalhook=True)
    def pytest_testnodedown(self, node: Any) -> None:
        self._gone |= {Case(*case) for case in getattr(node, "workeroutput", {}).get("gone", ())}

    def pytest_sessionfinish(self) -> None:
        if hasattr(self._config, "workeroutput"):
            self._config.workeroutput["gone"] = [tuple(case) for case in self._gone]
        elif self._config.getoption("--record-durations"):
            not_passed = {report.nodeid for report in self._reports if not report.passed}
            measured = _costs(each for each in self._reports if each.nodeid not in not_passed)
            kept = {
                case: cost
                for case, cost in read(self._path).items()
                if case not in self._gone and (self._config.rootpath / case.file).exists()
            }
            write(self._path, merged(kept, measured))

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        """Print the cost of each folder."""
        folders = defaultdict(list)
        for case, cost in _costs(self._reports).items():
            folders["/".join(Path(case.file).parent.parts[:3])].append(cost)
        if not folders:
            return
        rows = sorted(folders.items(), key=lambda row: _sum(row[1]), reverse=True)
        if len(rows) > 1:
            rows.append(("total", [cost for costs in folders.values() for cost in costs]))
        terminalreporter.section("cost by folder")
        terminalreporter.line("  CPU s  wall s   cases")
        for folder, costs in rows:
            cpu_s, wall_s = _sum(costs)
            terminalreporter.line(f"{cpu_s:7.1f} {wall_s:7.1f} {len(costs):7}  {folder}")


def case_of(item: pytest.Item) -> Case:
    """Return the key of an item in the record; xdist changes node ids, and some are very long."""
    owner = getattr(item, "cls", None)
    name = f"{owner.__name__}::{item.name}" if owner else item.name
    if len(name) > _LONGEST_NAME and "[" in name[:_LONGEST_NAME]:
        name = f"{name[:_LONGEST_NAME]}...{zlib.crc32(name.encode()):08x}]"
    return Case(item.nodeid.partition("::")[0], name)


def names_tests(config: pytest.Config) -> bool:
    """Return whether the command line names single tests, and not only files and folders."""
    return any("::" in argument for argument in config.args)


def _costs(reports: Iterable[Any]) -> dict[Case, Cost]:
    """Return what each case cost. The users of a shared fixture in a file split its cost evenly."""
    entries = [report.measured for report in reports if hasattr(report, "measured")]
    users = Counter((entry["case"][0], name) for entry in entries for name in entry["uses"])
    fixtures: dict[tuple[str, str], Cost] = defaultdict(Cost)
    for entry in entries:
        for name, cost in entry["set up"].items():
            fixtures[entry["case"][0], name] = fixtures[entry["case"][0], name].plus(Cost(*cost))
    costs = {}
    for entry in entries:
        case, cost = Case(*entry["case"]), Cost(*entry["cost"])
        for name in entry["uses"]:
            cost = cost.plus(fixtures[case.file, name], 1 / users[case.file, name])
        costs[case] = cost
    return costs


def _now() -> Cost:
    children = resource.getrusage(resource.RUSAGE_CHILDREN)
    return Cost(time.process_time() + children.ru_utime + children.ru_stime, time.monotonic())


def _sum(costs: Iterable[Cost]) -> Cost:
    return Cost(*map(sum, zip(Cost(), *costs, strict=True)))
