"""Lists the commands and flags. `python -m tests.released.listing` writes commands.txt.

It has a line for each flag of a command, with what it takes, and one for each argument.
"""

from pathlib import Path

import click

from labrys.control.cli.main import cli
from labrys.node.cli import parser

LIST = Path(__file__).with_name("commands.txt")


def command_lines():
    def takes(choices):
        return " VALUE" if choices is None else " " + "|".join(map(str, choices))

    for name, command in {"labrys": cli, **cli.commands}.items():
        for param in command.params:
            if isinstance(param, click.Argument):
                needed = "required" if param.required else "optional"
                yield f"{name} {needed}" + " repeated" * (param.nargs == -1)
            else:
                value = "" if param.is_flag else takes(getattr(param.type, "choices", None))
                yield from (f"{name} {flag}{value}" for flag in param.opts + param.secondary_opts)
    for action in parser()._actions:
        value = "" if action.nargs == 0 else takes(action.choices)
        yield from (f"labrys-node {flag}{value}" for flag in action.option_strings)


if __name__ == "__main__":
    LIST.write_text("\n".join([*command_lines(), ""]))
