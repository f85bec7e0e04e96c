"""`labrys completion`: lets a shell complete commands, options and their values."""

from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Final

import click
from click.shell_completion import get_completion_class

VARIABLE: Final = "_LABRYS_COMPLETE"
"""Set by the shell when it asks for completions."""

Complete = Callable[[click.Context, click.Parameter, str], list[str]]


@click.command()
@click.argument("shell", type=click.Choice(["bash", "zsh", "fish"]))
@click.pass_context
def completion(ctx: click.Context, shell: str) -> int:
    """Print a script that lets your shell complete labrys commands.

    It completes options and their values, too.

    \b
    Example:  labrys completion fish | source     # in ~/.config/fish/config.fish
              eval "$(labrys completion bash)"    # in ~/.bashrc
              eval "$(labrys completion zsh)"     # in ~/.zshrc
    """
    found = get_completion_class(shell)
    assert found is not None, shell
    click.echo(found(ctx.find_root().command, {}, "labrys", VARIABLE).source())
    return 0


def _one_of(values: Callable[[click.Context], Iterable[str]]) -> Complete:
    def complete(ctx: click.Context, param: click.Parameter, begun: str) -> list[str]:
        return [value for value in values(ctx) if value.startswith(begun)]

    return complete


def faults(ctx: click.Context, param: click.Parameter, begun: str) -> list[str]:
    """Complete the last kind of fault in a list with commas."""
    from labrys.checkers.fault_kinds import KINDS

    before, comma, last = begun.rpartition(",")
    return [before + comma + kind for kind in (*KINDS, "all") if kind.startswith(last)]


def _environments(ctx: click.Context) -> Iterable[str]:
    from labrys.control.environments.backends import ENVIRONMENTS

    return ENVIRONMENTS


def _systems(ctx: click.Context) -> Iterable[str]:
    from labrys.control.systems.registry import SYSTEMS

    return (*SYSTEMS, *(f"./{path}" for path in Path().glob("*.py")))


def _workloads(ctx: click.Context) -> Iterable[str]:
    from labrys.control.systems.registry import workloads_for

    return (*workloads_for(ctx.params.get("system") or "raftkv"), "all")


def _bugs(ctx: click.Context) -> Iterable[str]:
    from labrys.control.systems.registry import find_system

    return find_system(ctx.params.get("system") or "raftkv").bugs()


def _models(ctx: click.Context) -> Iterable[str]:
    from labrys.checkers.catalogue import names

    return names()


def _runs(ctx: click.Context) -> Iterable[str]:
    runs_dir = ctx.params.get("runs_dir") or Path("runs")
    return ("latest", *sorted(link.parent.name for link in runs_dir.glob("*/latest")))


environment = _one_of(_environments)
system = _one_of(_systems)
workload = _one_of(_workloads)
bug = _one_of(_bugs)
model = _one_of(_models)
run = _one_of(_runs)
