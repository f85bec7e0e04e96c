"""Decides how the responses of a key-value store are checked for each workload.

By default every call is recorded, and must be linearizable. A workload is exempt from that only if
its own checker sees every result, or if the store promises less. The mutation test holds each
exemption to that.
"""

from collections.abc import Mapping, Sequence
from typing import Any, Final

import msgspec

from labrys.checkers.checker import Checker
from labrys.checkers.responses.checker import Responses
from labrys.checkers.responses.wrong_types import WrongTypes
from labrys.workloads.builtin.bank import BankOptions, reads_may_lag
from labrys.workloads.store import OPERATIONS
from labrys.workloads.workload import Workload

_REGISTERS: Final = ("register", "cas-register")
_OPERATIONS_ARE_CALLS: Final = ("set", "append", "list-append", "rw-register", "watch", "mixed")


def with_responses(workload: Workload[Any], like: str | None = None) -> Workload[Any]:
    """Return a workload that also checks its responses, as the workload named `like` does."""
    if workload.needs.isdisjoint(OPERATIONS) and workload.model not in _REGISTERS:
        return workload  # each operation is one request, and its checker knows the refusals

    def also_checked(options: Any) -> Sequence[Checker]:
        return [*workload.also_checked(options), _checker(workload, like or workload.name, options)]

    return msgspec.structs.replace(workload, also_checked=also_checked)


def as_its_original(own: Workload[Any], built_in: Mapping[str, Workload[Any]]) -> Workload[Any]:
    """Return a user's workload; with the responses checked if it is a variant of a built-in one.

    Of any other client or model, labrys does not know what the calls mean or promise.
    """
    for name, original in built_in.items():
        is_variant = all(
            getattr(own, field) == getattr(original, field)
            for field in ("client", "client_by_options", "model", "level", "initial")
        )
        if is_variant and own.also_checked is not original.also_checked:
            return with_responses(own, like=name)
    return own


def _checker(workload: Workload[Any], name: str, options: Any) -> Checker:
    promises_less = workload.level(options) == "eventual" or (
        isinstance(options, BankOptions) and reads_may_lag(options)
    )
    if promises_less or name in _OPERATIONS_ARE_CALLS:
        return WrongTypes()
    return Responses(of_registers=workload.model in _REGISTERS)
