"""The options that describe a test, for `labrys test` and `labrys hunt`.

Each sets a field of the spec. None has a default here, so that a spec file keeps what no flag
overrides; the defaults in the help texts are those of `Spec`.
"""

import re
from collections.abc import Callable
from pathlib import Path
from typing import Any, Final, TypeVar

import click

from labrys.control.commands import completion
from labrys.control.errors import UsageError
from labrys.control.spec.duration import parse_duration

F = TypeVar("F", bound=Callable[..., Any])


def _seconds(text: str) -> float:
    """Return a time that is given in seconds, or with units. Raises UsageError."""
    try:
        return float(text)
    except ValueError:
        return parse_duration(text, "--time-limit")


_OPTIONS: Final = (
    click.argument(
        "spec_file", metavar="[SPEC.yaml]", required=False, type=click.Path(path_type=Path)
    ),
    click.option("--name", help="Name of the test; its runs are stored in a folder of that name."),
    click.option(
        "--env",
        shell_complete=completion.environment,
        help="Where the nodes run: docker, netns (network namespaces on this machine), ssh, sim "
        "(simulated), local (only for --system maelstrom) or auto (docker if available, otherwise "
        "netns). For labrys hunt, auto means sim.  [default: auto]",
    ),
    click.option("--nodes", type=int, help="Number of nodes.  [default: 5]"),
    click.option(
        "--roles",
        metavar="ROLE=N,...",
        help="For a system with roles: the number of nodes of each, e.g. app=2,db=3.  "
        "[default: as its file says]",
    ),
    click.option(
        "--system",
        shell_complete=completion.system,
        help="Database to test, by name (e.g. etcd, redis), or your own file: ./mydb.py.  "
        "[default: raftkv]",
    ),
    click.option(
        "--system-option",
        "system_options",
        multiple=True,
        metavar="KEY=VALUE",
        help="Setting of the database, e.g. --system-option snapshot-entries=100. May be repeated.",
    ),
    click.option(
        "--bug",
        shell_complete=completion.bug,
        metavar="NAME",
        help="Run the database with this deliberate bug, to see whether the test finds it.",
    ),
    click.option(
        "--workload",
        shell_complete=completion.workload,
        help="Operations that the clients send: a workload of labrys or of your own file. all: "
        "every workload that the database supports.  [default: register, or the first that it "
        "supports]",
    ),
    click.option(
        "--option",
        "options",
        multiple=True,
        metavar="KEY=VALUE",
        help="Setting of the workload, e.g. --option values=small. May be repeated.",
    ),
    click.option(
        "--faults",
        shell_complete=completion.faults,
        metavar="KIND[:CHOICE+...],...",
        help="Kinds of faults to inject, e.g. partition,kill, or all; labrys doctor --faults lists "
        "them. kill:all+leader limits the targets of a kind. A YAML mapping sets every detail.",
    ),
    click.option(
        "--fault-timing",
        metavar="application|cluster",
        help="application: one short fault at a time, aimed at requests in flight, and time to "
        "recover. cluster: overlapping faults, at fixed times or in rounds.  [default: application "
        "for a system with roles or marked methods, unless you set the times]",
    ),
    click.option(
        "--fault-interval",
        type=float,
        metavar="S",
        help="Mean duration of a fault, in seconds.  [default: 5]",
    ),
    click.option(
        "--fault-quiet",
        type=float,
        metavar="S",
        help="Mean seconds between a fault and the next. 0: faults overlap.  "
        "[default: --fault-interval]",
    ),
    click.option(
        "--faults-at-once",
        type=int,
        metavar="N",
        help="How many kinds of faults run at once.  [default: all if there are at most 4]",
    ),
    click.option(
        "--fault-rounds",
        type=int,
        metavar="N",
        help="End the run after N faults, or at the time limit. Their times follow the election "
        "time that is observed, and each waits for a few acknowledged writes.  "
        "[default: fixed times]",
    ),
    click.option(
        "--pivots",
        metavar="STYLE",
        help="With --fault-rounds: keep a minority away, swap it for another in each round, and "
        "crash the one node that both majorities share. Aimed at elections, logs or snapshots.",
    ),
    click.option(
        "--moves",
        type=int,
        metavar="N",
        help="With --env sim: play N moves, as most seeds of a hunt do. A move swaps the minority "
        "that is kept away, and can end at a step of the protocol or with a crash at a file "
        "operation. Clients ask only when an answer may have changed.",
    ),
    click.option(
        "--fault-plan",
        metavar="FILE|RUN",
        help="Inject faults at fixed times: those of an earlier run, or a YAML list with at_s, "
        "hold_s, kind and options.",
    ),
    click.option(
        "--operations",
        metavar="FILE|RUN",
        help="Send operations at fixed times: those of an earlier run, or a YAML list with at_s, "
        "worker, f, key and value.",
    ),
    click.option(
        "--time-limit",
        type=_seconds,
        metavar="S",
        help="How long clients and faults run, in seconds or as 45m, 24h.  [default: 60]",
    ),
    click.option(
        "--rate", type=float, help="Operations per second, of all clients together.  [default: 200]"
    ),
    click.option("--concurrency", type=int, help="Number of concurrent clients.  [default: 10]"),
    click.option(
        "--follow-leader",
        is_flag=True,
        default=None,
        help="Clients mostly go to the nodes that serve them, and faults also aim at the leader of "
        "a system that does not name it.",
    ),
    click.option(
        "--op-timeout",
        type=float,
        metavar="S",
        help="Time limit for one operation, in seconds.  [default: 2]",
    ),
    click.option(
        "--progress-within",
        type=float,
        metavar="S",
        help="Invalid if no operation, or no write, succeeds for this long while no fault touches "
        "a majority of the nodes.  [default: what the system promises, if it does]",
    ),
    click.option(
        "--availability",
        metavar="total|FRACTION",
        callback=lambda context, option, text: _availability(text),
        help="Invalid unless all operations of the main phase succeed, or this fraction of them.",
    ),
    click.option(
        "--seed",
        type=int,
        help="Seed of all random choices; the same seed gives the same plan.  [default: random]",
    ),
    click.option(
        "--check-timeout",
        type=float,
        metavar="S",
        help="Time limit for checking the history, in seconds.  [default: 300]",
    ),
    click.option(
        "--check-memory",
        type=int,
        metavar="MIB",
        help="Memory limit for checking the history, in MiB.  [default: 4096]",
    ),
    click.option(
        "--no-invariants",
        is_flag=True,
        default=None,
        help="Judge only what the clients saw, as with a database whose inside is unknown: not the "
        "states and logs of the nodes, which show most faults of raftkv first.",
    ),
    click.option(
        "--regression",
        is_flag=True,
        default=None,
        help="With the operations or moves of a run that failed: valid if all were sent and all "
        "faults applied, however few there are. labrys shrink sets it.",
    ),
    click.option(
        "--native",
        is_flag=True,
        default=None,
        help="In the simulation: run Python programs and clients on the native kernel too. labrys "
        "does so by itself when the Python guest refuses one.",
    ),
    click.option(
        "--cores",
        type=int,
        metavar="N",
        help="On the native kernel: the number of cores of a node.  [default: drawn by the seed]",
    ),
    click.option(
        "--preempt-every",
        type=int,
        metavar="N",
        help="On the native kernel: another thread may run before one in N system calls. 0: only "
        "when a thread waits or its time slice ends.  [default: drawn by the seed]",
    ),
    click.option(
        "--stall-every",
        type=int,
        metavar="N",
        help="On the native kernel: before one in N system calls a thread loses its core for up "
        "to 200 ms. 0: never.  [default: drawn by the seed]",
    ),
    click.option(
        "--date",
        metavar="YYYY-MM-DD",
        help="In the simulation: the day on which the clocks of the nodes begin.  "
        "[default: 2000-01-01, and for containers tomorrow]",
    ),
)

_OF_COMPOSE = (
    click.option(
        "--compose",
        metavar="FILE",
        multiple=True,
        help="Start this compose file for the test, and remove everything afterwards. With --env "
        "sim its containers are simulated. May be repeated: later files override.",
    ),
    click.option(
        "--services",
        metavar="A,B,...",
        help="With --compose or --attach: the service of each node, or the name of its container. "
        "Each replica of a service is a node; app:2 is only the second.",
    ),
    click.option(
        "--ports",
        metavar="A,B,...",
        help="The port for clients in each of --services.  [default: that of the system]",
    ),
    click.option(
        "--without", metavar="A,B,...", help="With --compose: services that are not started."
    ),
)


def spec_options(command: F) -> F:
    """Decorate a command with the options of a test; `spec_fields` takes their values."""
    for option in reversed(_OPTIONS):
        command = option(command)
    return command


def _compose_options(command: F) -> F:
    """Add the options for a compose file, whose values `spec_fields` takes too."""
    for option in reversed(_OF_COMPOSE):
        command = option(command)
    return command


def spec_fields(
    runs_dir: Path,
    *,
    spec_file: Path | None,
    options: tuple[str, ...],
    system_options: tuple[str, ...],
    faults: str | None,
    fault_plan: str | None,
    operations: str | None,
    roles: str | None = None,
    compose: tuple[str, ...] = (),
    services: str | None = None,
    ports: str | None = None,
    without: str | None = None,
    **flags: Any,
) -> dict[str, Any]:
    """Return the fields of the spec that the file and the flags set; flags override the file."""
    from labrys.control.spec.spec import read_spec

    fields = read_spec(spec_file) if spec_file else {}
    if roles is not None:
        from labrys.control.spec._scenario.roles import parse_roles

        fields["roles"] = fields.get("roles", {}) | parse_roles(roles)
        fields.pop("nodes", None)
    fields |= {name: value for name, value in flags.items() if value is not None}
    if compose:
        fields["compose"] = [*compose]
    for field, names in (("services", services), ("without", without)):
        if names is not None:
            fields[field] = [word.strip() for word in names.split(",")]
    if ports is not None:
        if not re.fullmatch(r"[0-9]{1,9}(, *[0-9]{1,9})*", ports):
            raise UsageError(f"--ports {ports}: write a number for each service, e.g. 7001,7002")
        fields["ports"] = [*map(int, ports.split(","))]
    if options:
        given = key_values(options, "--option", "values=small")
        fields["workload_options"] = fields.get("workload_options", {}) | given
    if system_options:
        given = key_values(system_options, "--system-option", "snapshot-entries=100")
        fields["system_options"] = fields.get("system_options", {}) | given
    if faults is not None:
        from labrys.control.spec.faults_notation import parse_faults_notation

        fields["faults"] = parse_faults_notation(faults, "--faults")
    if fault_plan is not None:
        from labrys.control.store.plans import read_plan

        fields["fault_plan"] = read_plan(fault_plan, runs_dir)
    if operations is not None:
        from labrys.control.store.plans import read_operations

        fields["operations"] = read_operations(operations, runs_dir)
    return fields


def _availability(text: str | None) -> float | str | None:
    """Return the value of `--availability`. Raises UsageError."""
    try:
        return text if text in (None, "total") else float(str(text))
    except ValueError:
        raise UsageError(
            f"--availability {text}: must be total, or a fraction from 0 to 1"
        ) from None


def key_values(words: tuple[str, ...], flag: str, example: str) -> dict[str, Any]:
    """Return the values of an option that is given as KEY=VALUE. Raises UsageError."""
    from labrys.control.spec.yaml_file import yaml_value

    options: dict[str, Any] = {}
    for word in words:
        key, equals, value = word.partition("=")
        if not equals:
            raise UsageError(f"{flag} {word}: write KEY=VALUE, e.g. {flag} {example}")
        options[key] = yaml_value(value, f"{flag} {word}")
    return options
