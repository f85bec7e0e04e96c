"""Tells the requests and scripts of health checks from those that a reader has to repeat."""

import re
from collections.abc import Iterable
from typing import Final

from labrys.control.base.transcript.traffic import Exchange

_OWN_KEY: Final = b"labrys-health"
_SETS_UP: Final = re.compile(r"(?i)\b(create|init(ialize|iate)?|join|bootstrap|migrate|meet)\b")
_LOGGED: Final = re.compile(r"\b(GET|HEAD) \S*/(health|ready|live|ping)\w* .*\b200\b")


def sets_up(text: str) -> bool:
    """Whether a step of a health check also prepares the system, as `CREATE TABLE` does."""
    return bool(_SETS_UP.search(text)) and "health" not in text.lower()


def is_logged_probe(line: str) -> bool:
    """Whether a log line only says that a health check has succeeded."""
    return _LOGGED.search(line) is not None


def needed_for_set_up(exchanges: list[Exchange]) -> list[Exchange]:
    """Drop health checks, reads and repeated requests."""
    checks = {each.connection for each in exchanges if _OWN_KEY in each.request}
    kept: dict[tuple[str, bytes], Exchange] = {}
    for each in exchanges:
        is_check = each.is_probe and not sets_up(each.request.decode("latin-1"))
        if not (is_check or each.connection in checks or each.request.startswith(b"GET ")):
            kept[each.host, each.request] = each  # The last attempt is the one that worked.
    return [*kept.values()]


def without_probes(of_operation: list[Exchange], of_set_up: Iterable[Exchange]) -> list[Exchange]:
    """Drop the health checks that a simulated program happened to send during an operation."""
    probes = {each.request for each in of_set_up if each.is_probe}
    own = [each for each in of_operation if _OWN_KEY not in each.request]
    used = {each.connection for each in own if each.request not in probes}
    return [each for each in own if each.process is not None or each.connection in used] or own
