"""Advice for users who type one of Jepsen's commands or flags."""

from typing import Final

import click

_EQUIVALENTS: Final = {
    "--nemesis": ("--faults partition,kill",),
    "--nemesis-interval": ("--fault-interval 10",),
    "--node-count": ("--nodes 3",),
    "--node": ("--hosts n1,n2,n3", "--nodes 3"),
    "-n": ("--hosts n1,n2,n3", "--nodes 3"),
    "--nodes-file": ("--hosts n1,n2,n3",),
    "--test-count": ("--seeds 10", "--until-fail"),
    "--leave-db-running": ("--leave-cluster",),
    "--db": ("--system etcd",),
    "-w": ("--workload register",),
    "-r": ("--rate 100",),
    "--consistency-models": ("--level serializable", "--option level=serializable"),
    "--ops-per-key": ("--option ops_per_key=100",),
    "--key-count": ("--option keys=10",),
    "--key-dist": ("--option key_distribution=zipf",),
    "--max-txn-length": ("--option micros=4",),
    "--max-writes-per-key": ("--option updates_per_key=100",),
    "--tcpdump": ("--capture-packets",),
    "--lazyfs": ("--faults power",),
    "--no-ssh": ("--env sim",),
}
"""By Jepsen flag: examples of labrys flags. The first one that the command has is suggested."""
COMMANDS: Final = {
    "analyze": "check, e.g. labrys check latest",
    "test-all": "suite, e.g. labrys suite SUITE.yaml",
}
"""By Jepsen command: the labrys command, with an example."""


def advice(error: click.NoSuchOption) -> str | None:
    """Return a message that names the labrys flag to use, or None if the command has none."""
    if error.ctx is None:
        return None
    typed = error.option_name
    known = {flag for each in error.ctx.command.params for flag in each.opts}
    if typed == "--test-count" and "--control" in known and typed not in known:
        return f"{typed}: to run a test several times, use labrys hunt --seeds 10"
    for example in _EQUIVALENTS.get(typed, ()):
        flag = example.split()[0]
        if flag in known:
            needs = "--env ssh " if flag == "--hosts" and "--env" in known else ""
            return f"{typed}: labrys uses {flag} instead, e.g. {needs}{example}"
    return None
