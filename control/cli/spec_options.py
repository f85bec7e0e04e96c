"""The options that describe a test, for `labrys test` and `labrys hunt`.

Each sets a field of the spec. None has a default here, so that a spec file keeps what no flag
overrides; the defaults in the help texts are those of `Spec`.
"""

import functools
import re
from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, Final, TypeVar, cast

import click

from labrys.control.cli import completion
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
    click.option("--name", help="Name of the test, and of the folder that stores its runs."),
    click.option(
        "--env",
        shell_complete=completion.environment,
        help="Where the nodes run, e.g. docker or sim. Values: docker, netns (network namespaces "
        "on this machine), ssh, sim (deterministic simulation), local (only for --system "
        "maelstrom) or auto. In a hunt, auto means sim. Otherwise it means docker if "
        "available, or else netns.  [default: auto]",
    ),
    click.option("--nodes", type=int, help="Number of nodes.  [default: 5]"),
    click.option(
        "--roles",
        metavar="ROLE=N,...",
        help="Number of nodes for each role of the system, e.g. app=2,db=3.  [default: set by the"
        " system file]",
    ),
    click.option(
        "--system",
        shell_complete=completion.system,
        help="System to test, e.g. etcd, redis or ./mydb.py.  [default: raftkv]",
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
        help="Operations that the clients send. Name a built-in workload or one from your own "
        "file. Use all to run every workload that the system supports.  [default: register, "
        "or the first supported workload]",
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
        help="Faults to inject, e.g. partition,kill. all means every kind that the environment "
        "supports and the system survives. This is Jepsen's nemesis. labrys "
        "doctor --faults lists the kinds. To limit the targets of a kind, write e.g. "
        "kill:all+leader. To set other options, pass a YAML mapping.",
    ),
    click.option(
        "--fault-timing",
        metavar="application|cluster",
        help="How faults are scheduled. 'application' injects one short fault at a time during "
        "requests, and leaves time to recover. 'cluster' injects overlapping faults, at "
        "fixed times or in rounds.  [default: application for a system with roles or "
        "decorated client methods, unless you set fault times]",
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
        help="Mean pause between faults, in seconds. With 0, faults overlap.  [default: "
        "--fault-interval]",
    ),
    click.option(
        "--faults-at-once",
        type=int,
        metavar="N",
        help="Number of fault kinds that can be active at once.  [default: all if there are at "
        "most 4]",
    ),
    click.option(
        "--fault-rounds",
        type=int,
        metavar="N",
        help="End the run after N faults, or at the time limit. Fault timing adapts to the "
        "observed election time, and each fault waits for a few acknowledged writes.  "
        "[default: fixed times]",
    ),
    click.option(
        "--pivots",
        metavar="STYLE",
        help="With --fault-rounds: in each round, isolate a different minority and crash the node"
        " that is in both the old and the new majority. Values: elections, logs, snapshots.",
    ),
    click.option(
        "--moves",
        type=int,
        metavar="N",
        help="In sim, netns and docker: run the test as N short steps, called moves, as the hunt "
        "of a cluster does. Each move isolates a different minority of the nodes. A move can end "
        "at a protocol event, or with a crash during a file operation. Clients send requests "
        "only when the response may have changed.",
    ),
    click.option(
        "--fault-plan",
        metavar="FILE|RUN",
        help="Inject faults at fixed times. Name an earlier run to repeat its faults, or a YAML "
        "list whose entries have at_s, hold_s, kind and options.",
    ),
    click.option(
        "--operations",
        metavar="FILE|RUN",
        help="Send operations at fixed times. Name an earlier run to repeat its operations, or a "
        "YAML list whose entries have at_s, worker, f, key and value.",
    ),
    click.option(
        "--preload",
        type=int,
        metavar="N",
        help="Write N keys at full speed before the workload and the faults begin, and read them "
        "back at the end.",
    ),
    click.option(
        "--time-limit",
        type=_seconds,
        metavar="S",
        help="How long clients and faults run. Give seconds, or a duration such as 45m or 24h.  "
        "[default: 60]",
    ),
    click.option(
        "--rate",
        metavar="N|max",
        callback=lambda context, option, text: _rate(text),
        help="Total operations per second across all clients. With max, each client sends its "
        "next operation as soon as the last one has ended.  [default: 200]",
    ),
    click.option(
        "--concurrency",
        metavar="N",
        callback=lambda ctx, _, text: int(text) if re.fullmatch(r"-?\d+", text or "") else text,
        help="Number of concurrent clients; 2n means two for each node that serves clients.  "
        "[default: 10]",
    ),
    click.option(
        "--follow-leader",
        is_flag=True,
        default=None,
        help="Send most requests to the nodes that serve them successfully. Faults can then "
        "target the leader even if the system does not report which node leads.",
    ),
    click.option(
        "--op-timeout",
        type=float,
        metavar="S",
        help="Time limit for one operation, in seconds.  [default: 2]",
    ),
    click.option(
        "--patient-timeout",
        type=float,
        metavar="S",
        help="A longer time limit for every third client of each node, so that some requests "
        "outlast a fault while the other clients keep up the load.",
    ),
    click.option(
        "--progress-within",
        type=float,
        metavar="S",
        help="Fail the test if no operation, or no write, succeeds for this many seconds while a "
        "majority of the nodes is free of faults.  [default: the limit that the system "
        "declares, if any]",
    ),
    click.option(
        "--availability",
        metavar="total|FRACTION",
        callback=lambda context, option, text: _availability(text),
        help="Fail the test unless this fraction of the operations in the main phase is answered. "
        "total means all of them.",
    ),
    click.option(
        "--seed",
        type=int,
        help="Seed for all random choices. The same seed gives the same plan, and reproduces a "
        "simulated run exactly.  [default: random]",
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
        help="Black-box mode: check only the client history, and ignore node state and logs.",
    ),
    click.option(
        "--capture-packets",
        is_flag=True,
        default=None,
        help="Store the IP packets of each real node in a file that Wireshark opens.",
    ),
    click.option(
        "--regression",
        is_flag=True,
        default=None,
        help="Run a fixed list of operations or moves as a regression test. Even a very short "
        "run can then pass, provided that all its operations were sent and all its faults "
        "were injected. The simulator also plays variations with other faults, which can take "
        "minutes. labrys shrink sets this flag.",
    ),
    click.option(
        "--variation-faults",
        metavar="A,B,...",
        help="With --regression: the kinds of faults that variations may add, or none.  [default: "
        "the common faults that the system should survive]",
    ),
    click.option(
        "--setup-seed",
        type=int,
        metavar="N",
        help="Seed of the random choices until the system is healthy. Hunts and shrinking set it, "
        "so that several runs can continue from a snapshot of one set-up.  [default: the seed]",
    ),
    click.option(
        "--native",
        is_flag=True,
        default=None,
        help="Simulate Python programs and clients at system-call level, which is slower but "
        "supports C extensions. labrys chooses this automatically when needed.",
    ),
    click.option(
        "--cores",
        type=int,
        metavar="N",
        help="In system-call simulation: the number of cores per node.  [default: chosen by the "
        "seed]",
    ),
    click.option(
        "--preempt-every",
        type=int,
        metavar="N",
        help="In system-call simulation: allow a thread switch at one in every N system calls. "
        "With 0, threads switch only when they block or their time slice ends.  [default: "
        "chosen by the seed]",
    ),
    click.option(
        "--stall-every",
        type=int,
        metavar="N",
        help="In system-call simulation: stall a thread for up to 200 ms at one in every N "
        "system calls, and provoke races by delaying threads where they synchronize. 0 disables "
        "both.  [default: stalls chosen by the seed, and no delays]",
    ),
    click.option(
        "--date",
        metavar="YYYY-MM-DD",
        help="In simulation: the date on which the nodes' clocks start.  [default: 2000-01-01, or"
        " tomorrow for containers]",
    ),
)

_OF_COMPOSE = (
    click.option(
        "--compose",
        metavar="FILE",
        multiple=True,
        help="Start this compose file for the test. Everything is removed afterwards. With --env "
        "sim, the containers are simulated. May be repeated; later files override earlier "
        "ones.",
    ),
    click.option(
        "--services",
        metavar="A,B,...",
        help="With --compose or --attach: the services or container names to use as nodes. Each "
        "replica of a service is a node; app:2 selects only the second replica.",
    ),
    click.option(
        "--ports",
        metavar="A,B,...",
        help="The client port of each entry in --services.  [default: the system's port]",
    ),
    click.option(
        "--without", metavar="A,B,...", help="With --compose: services that are not started."
    ),
)


def spec_options(command: F) -> F:
    """Decorate a command with the options of a test; `spec_fields` takes their values.

    If the command rejects a value that came from a file, the error names the file and line.
    """

    @functools.wraps(command)
    def with_origins(**given: Any) -> Any:
        try:
            return command(**given)
        except UsageError as error:
            with suppress(UsageError):  # a later problem must not replace the first error
                error.args = (_with_origin(str(error), given),)
            raise

    decorated = cast("F", with_origins)
    for option in reversed(_OPTIONS):
        decorated = option(decorated)
    return decorated


def _with_origin(problem: str, given: Mapping[str, Any]) -> str:
    """Return the error with its file and line, unless it is about a flag. Raises UsageError."""
    from labrys.control.scenario.roles import parse_roles
    from labrys.control.spec.project.origins import with_origin

    flags = {
        name: value
        for name, value in given.items()
        if value not in (None, ()) and value is not False
    }
    # A key of --control is a field or an option.
    changes = key_values(flags.get("changes", ()), "--control", "")
    flags |= {key.replace("-", "_"): value for key, value in changes.items()}
    for field, name in (("workload_options", "options"), ("system_options", "system_options")):
        if options := key_values(flags.get(name, ()), name, "") | changes:
            flags[field] = options
    if given["roles"] is not None:
        flags |= {"roles": parse_roles(given["roles"]), "nodes": None}
    is_hunt = click.get_current_context().command.name == "hunt"
    unused = ("env", "hosts") if is_hunt else ()
    return with_origin(problem, given["spec_file"], flags, unused=unused)


def compose_options(command: F) -> F:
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
    variation_faults: str | None = None,
    **flags: Any,
) -> dict[str, Any]:
    """Return the fields of the spec that the file and the flags set; flags override the file."""
    from labrys.control.scenario.spec_file import read_spec

    merged = {
        "workload_options": key_values(options, "--option", "values=small"),
        "system_options": key_values(system_options, "--system-option", "snapshot-entries=100"),
    }
    replaced = {name: value for name, value in (flags | merged).items() if value}
    replaced |= {"compose": compose} if compose else {}
    fields = read_spec(spec_file, replaced=replaced) if spec_file else {}
    if roles is not None:
        from labrys.control.scenario.roles import parse_roles

        fields["roles"] = fields.get("roles", {}) | parse_roles(roles)
        fields.pop("nodes", None)
    fields |= {name: value for name, value in flags.items() if value is not None}
    if compose:
        fields["compose"] = [*compose]
    for field, names in (("services", services), ("without", without)):
        if names is not None:
            fields[field] = [word.strip() for word in names.split(",")]
    if variation_faults is not None:
        kinds = [word.strip() for word in variation_faults.split(",")]
        fields["variation_faults"] = [] if kinds == ["none"] else kinds
    if ports is not None:
        if not re.fullmatch(r"[0-9]{1,9}(, *[0-9]{1,9})*", ports):
            raise UsageError(f"--ports {ports}: write a number for each service, e.g. 7001,7002")
        fields["ports"] = [*map(int, ports.split(","))]
    fields |= {name: fields.get(name, {}) | given for name, given in merged.items() if given}
    if faults is not None:
        from labrys.control.spec.faults_notation import parse_faults_notation

        fields["faults"] = parse_faults_notation(faults, "--faults")
    if fault_plan is not None:
        from labrys.control.scenario.plans import read_plan

        fields["fault_plan"] = read_plan(fault_plan, runs_dir)
    if operations is not None:
        from labrys.control.scenario.plans import read_operations

        fields["operations"] = read_operations(operations, runs_dir)
    return fields


def _rate(text: str | None) -> float | str | None:
    """Return the value of `--rate`. Raises UsageError."""
    try:
        return text if text in (None, "max") else float(str(text))
    except ValueError:
        raise UsageError(f"--rate {text}: must be max, or a number above 0") from None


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
