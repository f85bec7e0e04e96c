"""Runs a MySQL server and keeps it in its group, as an administrator would.

    mysql_membership.py USER HOST:PORT,OTHER:PORT,... COMMAND...

A server that was started joins its group. If there is none, the server that has most transactions
founds it anew, but only when all of them answer and none of them is still a member: otherwise there
could be two groups.

A server that was expelled from the group is killed and started again, and so is one that does not
manage to join: to leave a group in order, it may wait for others for a minute.

Servers start in offline mode, and return to it when they leave the group. Then they refuse all
users but this one, because their data may be old.

It ends together with the server.
"""

import re
import signal
import subprocess
import sys
import time
from collections.abc import Mapping, Sequence
from enum import Enum
from typing import Any, Final, NamedTuple

import pymysql

_POLL_S: Final = 0.5
_ASKED_WITHIN_S: Final = 1.0
_JOINED_WITHIN_S: Final = 20.0
_MEMBERS: Final = "performance_schema.replication_group_members"
_RECEIVED: Final = """\
(SELECT received_transaction_set FROM performance_schema.replication_connection_status
WHERE channel_name = 'group_replication_applier')"""
_STATUS: Final = f"""\
SELECT
    (SELECT member_state FROM {_MEMBERS} WHERE member_id = @@server_uuid),
    (SELECT SUM(member_state != 'UNREACHABLE') * 2 > COUNT(*) FROM {_MEMBERS}),
    @@GLOBAL.gtid_executed,
    GTID_SUBTRACT(COALESCE({_RECEIVED}, ''), @@GLOBAL.gtid_executed),
    @@GLOBAL.offline_mode"""


class Server(NamedTuple):
    """What a server says of itself."""

    state: str
    """ONLINE, RECOVERING, OFFLINE or ERROR."""
    has_majority: bool = False
    """Whether it reaches most members of its group."""
    transactions: int = 0
    """How many it has, whether executed or only received."""
    refuses_clients: bool = True

    @property
    def is_member(self) -> bool:
        """Whether it is in a group, perhaps in one that cannot decide anything."""
        return self.state in ("ONLINE", "RECOVERING")


class Step(Enum):
    """What to do with a server: statements for it."""

    JOIN = (
        "SET GLOBAL group_replication_bootstrap_group = OFF",  # if founding has failed
        "START GROUP_REPLICATION USER = '{user}'",
    )
    FOUND = (
        "SET GLOBAL group_replication_bootstrap_group = ON",
        "START GROUP_REPLICATION USER = '{user}'",
        "SET GLOBAL group_replication_bootstrap_group = OFF",
    )
    SERVE = ("SET GLOBAL offline_mode = OFF",)
    RESTART = ()


def next_step(name: str, servers: Mapping[str, Server | None]) -> Step | None:
    """Return what to do with the server `name`, if anything; None is a server without an answer."""
    own = servers[name]
    if own is None:
        return None
    if own.is_member:
        return Step.SERVE if own.state == "ONLINE" and own.refuses_clients else None
    if own.state == "ERROR":
        return Step.RESTART
    known = {name: server for name, server in servers.items() if server is not None}
    if any(server.state == "ONLINE" and server.has_majority for server in known.values()):
        return Step.JOIN
    if len(known) < len(servers) or any(server.is_member for server in known.values()):
        return None
    first = min(known, key=lambda name: (-known[name].transactions, name))
    return Step.FOUND if first == name else None


def count(transactions: str) -> int:
    """Return the size of a set such as `UUID:1-5:7`."""
    ranges = re.findall(r":(\d+)(?:-(\d+))?(?![\w-])", transactions)
    return sum(int(last or first) - int(first) + 1 for first, last in ranges)


def _call(name: str, user: str, statements: tuple[str, ...], timeout_s: float) -> Any:
    """Return the row that the last statement found. Raises an error of the driver."""
    host, _, port = name.rpartition(":")
    connection = pymysql.connect(
        host=host,
        port=int(port),
        user=user,
        autocommit=True,
        ssl_disabled=True,  # or it loads all certificates of this machine, each time
        connect_timeout=_ASKED_WITHIN_S,
        read_timeout=timeout_s,
    )
    try:
        with connection.cursor() as cursor:
            for statement in statements:
                cursor.execute(statement.format(user=user))
            return cursor.fetchone()
    finally:
        connection._force_close()


def _status(name: str, user: str) -> Server | None:
    try:
        found = _call(name, user, (_STATUS,), _ASKED_WITHIN_S)
    except (pymysql.Error, OSError):
        return None
    state, has_majority, executed, received, refuses = found
    return Server(state, bool(has_majority), count(executed) + count(received), bool(refuses))


def _look_after(name: str, others: Sequence[str], user: str) -> bool:
    """Do the next step for the server `name`; return whether it has to be started again."""
    step = next_step(name, {each: _status(each, user) for each in (name, *others)})
    if step is None:
        return False
    _log(f"{name}: {step.name.lower()}")
    if step is Step.RESTART:
        return True
    began = time.monotonic()
    try:
        _call(name, user, step.value, _JOINED_WITHIN_S)
    except (pymysql.Error, OSError) as error:
        _log(f"{name}: {error}")
        return time.monotonic() - began >= _JOINED_WITHIN_S
    return False


def _log(line: str) -> None:
    print(f"labrys: {line}", file=sys.stderr, flush=True)


def main(user: str, names: str, *command: str) -> None:
    """Run the server that is the first of `names`, until it ends by itself or by a signal."""
    own, *others = names.split(",")
    signal.signal(signal.SIGTERM, lambda *_: None)  # The server gets it, too, and takes longer.
    server = subprocess.Popen(command)
    while server.poll() is None:
        if _look_after(own, others, user):
            server.kill()
            server.wait()
            server = subprocess.Popen(command)
        time.sleep(_POLL_S)
    sys.exit(server.returncode if server.returncode >= 0 else 128 - server.returncode)  # as a shell


if __name__ == "__main__":
    main(*sys.argv[1:])
