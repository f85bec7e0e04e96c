"""`labrys maelstrom`: Maelstrom's command lines, translated to those of `test` and `hunt`."""

import copy
import re
import shlex
import unicodedata
from collections.abc import Callable, Mapping
from typing import Any, Final, TypeVar

import click

from labrys.control.base.choices import check_choice
from labrys.control.cli.hunt import hunt
from labrys.control.cli.serve import serve
from labrys.control.cli.test import test
from labrys.control.errors import UsageError

F = TypeVar("F", bound=Callable[..., Any])

_PREFIX: Final = "maelstrom-"
_NODES: Final = 5
_NO_RATE: Final = 1e-6
"""A spec has no rate of 0."""
_OF_WORKLOAD: Final = {
    "topology": "topology",
    "consistency_models": "level",
    "key_count": "keys",
    "max_txn_length": "micros",
    "max_writes_per_key": "updates_per_key",
    "stable_median_ms": "stable_median_ms",
    "stable_max_ms": "stable_max_ms",
}
"""By flag: the option of the workloads that it sets."""
_OF_SYSTEM: Final = (
    *("latency", "latency_dist", "max_messages_per_op"),
    *("log_stderr", "log_net_send", "log_net_recv"),
)
_TRANSLATED: Final = (
    *("spec_file", "system", "bug", "workload", "nodes", "roles", "concurrency"),
    *("hosts", "compose", "attach", "services", "leave_cluster", "native"),
)
"""The parameters of labrys' commands that have another form here, or no meaning."""
_ELSEWHERE: Final = {
    "demo": "labrys has no demo programs; test your own with labrys maelstrom test --bin FILE",
    "doc": "the manual is labrys docs maelstrom",
}


class _Group(click.Group):
    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        """See `click.Group`; it names those commands of Maelstrom that labrys lacks."""
        if cmd_name in _ELSEWHERE and not ctx.resilient_parsing:
            raise UsageError(f"maelstrom {cmd_name}: {_ELSEWHERE[cmd_name]}")
        return super().get_command(ctx, cmd_name)


class _Command(click.Command):
    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """See `click.Command`. A flag with a typographic dash would go to the program unseen."""
        for word in args[: args.index("--")] if "--" in args else args:
            _assert_plain_dashes(word)
        return super().parse_args(ctx, args)


def _assert_plain_dashes(word: str) -> None:
    flag = word.partition("=")[0]
    dashes = [c for c in flag if c == "\N{MINUS SIGN}" or unicodedata.category(c) == "Pd"]
    odd = [dash for dash in dashes if dash != "-"]
    if odd and flag[0] in dashes:
        name = "".join("-" if c in dashes else c for c in flag).lstrip("-")
        raise UsageError(
            f"{word}: contains a typographic dash ({unicodedata.name(odd[0]).lower()}), probably "
            f"copied from a web page; type {'-' if len(name) == 1 else '--'}{name}"
        )


_FLAGS: Final = (
    click.argument("words", nargs=-1, metavar="[ARGUMENT]..."),
    click.option(
        "--bin", "program", required=True, metavar="FILE", help="The program that each node runs."
    ),
    click.option(
        "-w",
        "--workload",
        default="lin-kv",
        show_default=True,
        help="Maelstrom workload, e.g. echo or broadcast.",
    ),
    click.option(
        "--node-count",
        type=click.IntRange(1, 253),
        metavar="N",
        help="Number of nodes, named n0, n1, and so on.  [default: 5 nodes, named n1 to n5]",
    ),
    click.option(
        "--nodes",
        "node_names",
        metavar="NAME,...",
        help="Node names, counting up from n0 or n1. --node-count overrides this flag.",
    ),
    click.option(
        "--concurrency",
        metavar="N",
        help="Number of clients; 2n means two per node.  [default: 1n]",
    ),
    click.option(
        "--nemesis",
        metavar="KIND,...",
        help="Faults to inject, e.g. partition, kill or pause. Accepts the same kinds as --faults.",
    ),
    click.option(
        "--nemesis-interval",
        type=float,
        metavar="S",
        help="The same as --fault-interval.  [default: 10 seconds, but at most half of the time "
        "limit]",
    ),
    click.option(
        "--latency", type=float, metavar="MS", help="Mean latency of messages.  [default: 0]"
    ),
    click.option(
        "--latency-dist",
        metavar="NAME",
        help="Latency distribution: constant, uniform or exponential.  [default: constant]",
    ),
    click.option(
        "--topology",
        metavar="NAME",
        help="For broadcast: grid, line, total, tree, tree2, tree3 or tree4.  [default: grid]",
    ),
    click.option(
        "--consistency-models",
        metavar="LEVEL",
        help="The consistency level to check transactions against.  [default: strict-serializable]",
    ),
    click.option("--key-count", type=int, metavar="N", help="How many keys are in use at once."),
    click.option(
        "--max-txn-length",
        type=int,
        metavar="N",
        help="Maximum number of steps in a transaction.  [default: 4]",
    ),
    click.option(
        "--max-writes-per-key",
        type=int,
        metavar="N",
        help="Replace a key with a new one after N writes.  [default: 16]",
    ),
    click.option(
        "--max-messages-per-op",
        type=float,
        metavar="N",
        help="Fail the test if nodes and services exchange more than N messages per operation.",
    ),
    click.option(
        "--stable-median-ms",
        type=float,
        metavar="MS",
        help="For broadcast and g-set: fail the test if the median stable latency exceeds MS.",
    ),
    click.option(
        "--stable-max-ms",
        type=float,
        metavar="MS",
        help="For broadcast and g-set: fail the test if the maximum stable latency exceeds MS.",
    ),
    click.option("--log-stderr", is_flag=True, default=None, help="Print what the nodes log."),
    click.option(
        "--log-net-send", is_flag=True, default=None, help="Print each message when it is sent."
    ),
    click.option(
        "--log-net-recv", is_flag=True, default=None, help="Print each message when it arrives."
    ),
)
_HELP: Final = {
    "env": "local (plain processes) or sim (simulated).  [default: local, or sim for a hunt]",
    "rate": "Total operations per second across all clients.  [default: 5]",
    "op_timeout": (
        "Time limit for one operation, in seconds.  [default: 5; for lin-kv, 1 or ten times "
        "--latency, whichever is longer]"
    ),
    "fault_interval": "Mean duration of a fault, in seconds.",
}
"""For the flags of labrys that have other defaults here."""


def _flags_of(command: click.Command) -> Callable[[F], F]:
    """Return a decorator that adds Maelstrom's flags, and then those of a command of labrys."""

    def decorate(function: F) -> F:
        own = [copy.copy(each) for each in command.params if each.name not in _TRANSLATED]
        for each in own:
            if isinstance(each, click.Option) and each.name in _HELP:
                each.help = _HELP[each.name]
        vars(function).setdefault("__click_params__", []).extend(reversed(own))
        for flag in reversed(_FLAGS):
            function = flag(function)
        return function

    return decorate


@click.group(cls=_Group)
def maelstrom() -> None:
    """Test a program that was written for Maelstrom.

    Put labrys in front of a Maelstrom command line. You can add labrys flags such as --json.

    \b
    Example:  labrys maelstrom test -w lin-kv --bin ./raft --node-count 3 --nemesis partition
              labrys maelstrom hunt -w lin-kv --bin ./raft
    """


@maelstrom.command("test", cls=_Command)
@click.option(
    "--test-count",
    type=click.IntRange(min=1),
    default=1,
    show_default=True,
    metavar="N",
    help="Repeat the test up to N times. Stops at the first run that is not valid.",
)
@_flags_of(test)
@click.pass_context
def maelstrom_test(ctx: click.Context, /, test_count: int, **given: Any) -> int:
    """Run one test, with the flags and defaults of Maelstrom.

    The exit codes are those of labrys. Each ARGUMENT goes to the program; put -- before those
    that begin with a dash.

    \b
    Example:  labrys maelstrom test -w echo --bin ./echo --node-count 1 --time-limit 10
              labrys maelstrom test -w broadcast --bin ./gossip --nemesis partition --env sim
              labrys maelstrom test -w lin-kv --bin python3 raft.py --faults kill,duplicate
    """
    flags = _translated(given, with_defaults=True)
    for number in range(test_count):
        seed = None if flags["seed"] is None else flags["seed"] + number
        code: int = ctx.invoke(test, **{**flags, "seed": seed})
        if code:
            return code
    return 0


@maelstrom.command("hunt", cls=_Command)
@_flags_of(hunt)
@click.pass_context
def maelstrom_hunt(ctx: click.Context, /, **given: Any) -> int:
    """Simulate the test with many seeds until one fails.

    Each seed chooses the nodes, load, latency and faults that you do not set.

    \b
    Example:  labrys maelstrom hunt -w lin-kv --bin ./raft
              labrys maelstrom hunt -w lin-kv --bin ./raft --faults power,loss,duplicate
    """
    code: int = ctx.invoke(hunt, **_translated(given, with_defaults=False))
    return code


maelstrom.add_command(serve)


def _translated(given: Mapping[str, Any], *, with_defaults: bool) -> dict[str, Any]:
    """Return the parameters of labrys' own command. Raises UsageError."""
    flags = dict(given)
    workload = _workload(flags.pop("workload"))
    nodes, clients = flags.pop("node_count"), flags.pop("concurrency")
    system = {"bin": flags.pop("program"), "args": shlex.join(flags.pop("words")) or None}
    system |= {name.replace("_", "-"): flags.pop(name) for name in _OF_SYSTEM}
    options = _workload_options(workload, {name: flags.pop(name) for name in _OF_WORKLOAD}, flags)
    if (names := flags.pop("node_names")) is not None and nodes is None:
        nodes, system["first-node"] = _counted(names)
    for flag, ours in (("nemesis", "faults"), ("nemesis_interval", "fault_interval")):
        if (value := flags.pop(flag)) is not None:
            if flags[ours] is not None:
                raise UsageError(f"{_flag(flag)}, {_flag(ours)}: use only one of them")
            flags[ours] = value
    if with_defaults:
        if nodes is None:
            nodes, system["first-node"] = _NODES, 1
        clients = clients or "1n"
        flags |= {
            name: value
            for name, value in _defaults(workload, system["latency"], flags).items()
            if flags[name] is None
        }
        if flags["rate"] == 0:
            _note("--rate 0: only one operation is sent, so the test cannot be valid", flags)
            flags["rate"] = _NO_RATE
        if given["nemesis"]:
            flags["faults"] = _with_partitions(given["nemesis"], nodes, flags)
    if clients is not None:
        nodes, clients = _clients(clients, nodes)
    return flags | {
        "system": "maelstrom",
        "workload": workload,
        "nodes": nodes,
        "concurrency": clients,
        "system_options": (*_key_values(system), *flags["system_options"]),
        "options": (*_key_values(options), *flags["options"]),
    }


def _defaults(workload: str, latency_ms: float | None, flags: Mapping[str, Any]) -> dict[str, Any]:
    """Return Maelstrom's defaults, by labrys' names."""
    is_quick = workload == f"{_PREFIX}lin-kv"
    defaults = {
        "env": "local",
        "rate": 5.0,
        "time_limit": 60.0,
        "op_timeout": max(1.0, (latency_ms or 0) / 100) if is_quick else 5.0,
    }
    if flags["fault_plan"] is None:
        defaults["faults"] = "none"
    if flags["moves"] is not None:
        del defaults["rate"]
    elif flags["fault_rounds"] is None:  # the first fault has to come within a short test, too
        defaults["fault_interval"] = min(10.0, (flags["time_limit"] or 60.0) / 2)
    return defaults


def _workload(name: str) -> str:
    from labrys.control.systems.user_code.file_names import is_file
    from labrys.workloads.registry import WORKLOADS

    if is_file(name):
        return name
    names = [each.removeprefix(_PREFIX) for each in WORKLOADS if each.startswith(_PREFIX)]
    check_choice("workload", name.removeprefix(_PREFIX), names, where="--workload", list_all=True)
    return _PREFIX + name.removeprefix(_PREFIX)


def _workload_options(
    workload: str, given: Mapping[str, Any], flags: Mapping[str, Any]
) -> dict[str, Any]:
    """Return the options that these flags set. Maelstrom accepts its own with any workload."""
    from labrys.control.systems.registry import find_workload

    known = find_workload(workload, "maelstrom").options.__struct_fields__
    options = {}
    for name, value in given.items():
        if value is None:
            continue
        if _OF_WORKLOAD[name] in known:
            options[_OF_WORKLOAD[name]] = value
        elif name.startswith("stable"):
            raise UsageError(f"{_flag(name)}: only for the workloads broadcast and g-set")
        else:
            _note(f"{_flag(name)}: has no effect on {workload.removeprefix(_PREFIX)}", flags)
    if "," in options.get("level", ""):
        raise UsageError(f"--consistency-models {options['level']}: name only the strongest model")
    return options


def _with_partitions(nemesis: str, nodes: int, flags: Mapping[str, Any]) -> str:
    """Return the faults with the shapes of partitions that Maelstrom has.

    A ring may cut no link that the nodes use, so it must not be the only fault of a short test.
    """
    kinds = [kind.strip() for kind in nemesis.split(",")]
    if "partition" not in kinds:
        return nemesis
    if nodes == 1:
        _note("--nemesis partition: ignored, because a single node cannot be partitioned", flags)
        return ",".join(kind for kind in kinds if kind != "partition") or "none"
    has_ring = nodes > 3 and flags["time_limit"] >= 4 * (flags["fault_interval"] or 0)
    shapes = f"partition:random-halves+isolate-one{'+majorities-ring' * has_ring}"
    return ",".join(shapes if kind == "partition" else kind for kind in kinds)


def _counted(text: str) -> tuple[int, int]:
    """Return how many nodes these are, and the number of the first."""
    names = [name.strip() for name in text.split(",")]
    for first in (0, 1):
        if names == [f"n{first + place}" for place in range(len(names))]:
            return len(names), first
    raise UsageError(
        f"--nodes {text}: nodes must be named n1,n2,... or n0,n1,...; you can also use "
        "--node-count N"
    )


def _clients(text: str, nodes: int | None) -> tuple[int | None, int]:
    """Return the numbers of nodes and of clients; a multiple of the nodes fixes theirs, too."""
    found = re.fullmatch(r"(\d{1,9})(n?)", text)
    if found is None:
        raise UsageError(
            f"--concurrency {text}: write a number, or e.g. 2n for two clients per node"
        )
    if not found[2]:
        return nodes, int(found[1])
    return nodes or _NODES, int(found[1]) * (nodes or _NODES)


def _key_values(options: Mapping[str, Any]) -> list[str]:
    from labrys.control.spec.yaml_file import in_one_line

    return [f"{key}={in_one_line(value)}" for key, value in options.items() if value is not None]


def _flag(name: str) -> str:
    return f"--{name.replace('_', '-')}"


def _note(line: str, flags: Mapping[str, Any]) -> None:
    click.echo(line, err=flags["as_json"])
