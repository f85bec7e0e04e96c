"""The layout of help: `-h` fits on one screen, and `--help` groups everything by task."""

import inspect
import re
from collections.abc import Mapping, Sequence
from typing import Final

import click

_IS_SHORT: Final = "labrys.short_help"
_COMMANDS: Final = {
    "Find and fix bugs": "new hunt show shrink suite",
    "Run single tests": "test record maelstrom stress",
    "Inspect runs and histories": "history check runs serve compare export",
    "Reproduce a failure": "replay bisect",
    "Get help and set up": "docs doctor heal completion",
}
_SUMMARIES: Final = {
    "history": "Print the operations of a run or history file.",
    "export": "Export a run or history file as a report, or for other tools.",
}
"""For commands whose first sentence does not fit on one line of the command list."""
_COMMON: Final = {
    "test": "system workload faults env nodes time-limit seed compose json",
    "hunt": "seeds time-budget jobs findings system workload faults env",
    "bisect": "version git build tries system workload faults",
    "suite": "time-budget seed only shard jobs json",
    "check": "model level workload format json",
    "show": "model level format runs-dir json",
    "export": "format output filter runs-dir json",
    "serve": "host port model runs-dir json",
    "maelstrom serve": "host port model runs-dir json",
    "history": "filter around key from to json",
    "maelstrom test": "bin workload node-count nemesis time-limit rate env test-count",
    "maelstrom hunt": "seeds time-budget jobs bin workload node-count nemesis",
}
"""The flags that `-h` shows and `--help` lists first. Other commands show all their flags."""
ADVANCED: Final = "fault-timing faults-at-once pivots moves preempt-every stall-every"
"""The flags of a test that tune its faults and threads. A hunt chooses them by itself."""
_OF_A_TEST: Final = {
    "System under test": "system system-option bug nodes node-count roles env hosts trust-run",
    "Containers": "compose services ports without attach",
    "Workload": "workload option time-limit rate concurrency op-timeout patient-timeout "
    "follow-leader operations preload topology key-count max-txn-length max-writes-per-key",
    "Faults": "faults nemesis-interval fault-interval fault-quiet fault-rounds fault-plan "
    "latency latency-dist",
    "Checking": "availability progress-within consistency-models max-messages-per-op "
    "stable-median-ms stable-max-ms no-invariants regression to-the-end check-timeout check-memory",
    "Simulation": "seed setup-seed native cores date variation-faults",
    "A/B tests": "control count",
    "Output": "name runs-dir json leave-cluster capture-packets log-stderr log-net-send "
    "log-net-recv",
    "Advanced options (a hunt chooses them)": ADVANCED,
}
_OF_A_HUNT: Final = {"Hunting": "swarm set-aside cluster findings", **_OF_A_TEST}
_OF_A_FILE: Final = {
    "History files": "model level workload format history-format field op outcome join keyed "
    "initial nil-read failed-cas",
    "Limits": "all-keys moves check-timeout check-memory no-run-code",
}
_GROUPS: Final[Mapping[str, Mapping[str, str]]] = {
    **dict.fromkeys(("show", "history", "export", "serve", "maelstrom serve"), _OF_A_FILE),
    "test": _OF_A_TEST,
    "hunt": _OF_A_HUNT,
    "bisect": {"Bisecting": "kind confirm", **_OF_A_TEST},
    "suite": {
        "Repeating tests": "count until-fail confirm retries to-the-end",
        "Results": "merge shrink keep runs-dir",
    },
    "check": {
        "Reading files": "field op outcome join keyed follow",
        "Interpreting operations": "initial nil-read failed-cas",
        "Limits": "all-keys moves check-timeout check-memory trust-run no-run-code",
    },
    "maelstrom test": _OF_A_TEST,
    "maelstrom hunt": _OF_A_HUNT,
}
"""The remaining flags by task. A flag that is not listed appears under "Other options"."""


def install(command: click.Command) -> None:
    """Give a command and its subcommands this layout."""
    command.context_class = _Context
    if isinstance(command, click.Group):
        for each in command.commands.values():
            install(each)


def choose_length(ctx: click.Context, args: Sequence[str]) -> None:
    """Record whether the command line asks for short help. click treats both flags alike."""
    flags = args[: args.index("--")] if "--" in args else args
    ctx.meta[_IS_SHORT] = "-h" in flags and "--help" not in flags


class _Context(click.Context):
    def get_help(self) -> str:
        """Return the short or the complete help of the command."""
        formatter = self.make_formatter()
        self.command.format_usage(self, formatter)
        if self.meta.get(_IS_SHORT):
            _write_short(self, formatter)
        else:
            _write_complete(self, formatter)
        return formatter.getvalue().rstrip("\n")


def _write_complete(ctx: click.Context, formatter: click.HelpFormatter) -> None:
    ctx.command.format_help_text(ctx, formatter)
    for title, options in _option_groups(ctx).items():
        with formatter.section(title):
            formatter.write_dl([row for each in options if (row := each.get_help_record(ctx))])
    for title, commands in _command_groups(ctx).items():
        with formatter.section(title):
            formatter.write_dl(
                [
                    (name.ljust(10), _SUMMARIES.get(name) or each.get_short_help_str(80))
                    for name, each in commands.items()
                ]
            )
    ctx.command.format_epilog(ctx, formatter)


def _write_short(ctx: click.Context, formatter: click.HelpFormatter) -> None:
    text = inspect.cleandoc(ctx.command.help or "")
    formatter.write_paragraph()
    with formatter.indentation():
        formatter.write_text(text.partition("\n\n")[0])
        if example := re.search(r"^Example: +(.*?)(?= +#|$)", text, re.MULTILINE):
            formatter.write_text(f"$ {example[1]}")
    if groups := _command_groups(ctx):
        with formatter.section("Commands"):
            if ctx.parent is None:
                formatter.write_dl([(task, ", ".join(names)) for task, names in groups.items()])
            else:
                formatter.write_text(", ".join(groups["Commands"]))
    title, options = next(iter(_option_groups(ctx).items()))
    with formatter.section(title):
        records = [row for each in options if (row := each.get_help_record(ctx))]
        formatter.write_dl([(flag, _first_sentence(words)) for flag, words in records], col_max=22)
    formatter.write_paragraph()
    formatter.write_text(f"Run '{ctx.command_path} --help' for the complete help.")


def _first_sentence(text: str) -> str:
    return re.split(r"(?<!e\.g\.)(?<=\.) ", text, maxsplit=1)[0]


def _option_groups(ctx: click.Context) -> dict[str, list[click.Parameter]]:
    """Return each visible option once, by heading, with the common options first."""
    name = ctx.command_path.removeprefix(ctx.find_root().command_path).strip()
    left = {
        max(each.opts, key=len).lstrip("-"): each
        for each in ctx.command.get_params(ctx)
        if each.get_help_record(ctx) and isinstance(each, click.Option)
    }
    if name not in _COMMON:
        return {"Options": [*left.values()]}
    groups: dict[str, list[click.Parameter]] = {
        title: [left.pop(flag) for flag in flags.split() if flag in left]
        for title, flags in {"Common options": _COMMON[name], **_GROUPS.get(name, {})}.items()
    }
    groups["Other options"] = [*left.values()]
    return {title: options for title, options in groups.items() if options}


def _command_groups(ctx: click.Context) -> dict[str, dict[str, click.Command]]:
    if not isinstance(ctx.command, click.Group):
        return {}
    left = dict(ctx.command.commands)
    if ctx.parent is not None:
        return {"Commands": left}
    groups = {
        title: {name: left.pop(name) for name in names.split()}
        for title, names in _COMMANDS.items()
    }
    return groups | ({"Other commands": left} if left else {})
