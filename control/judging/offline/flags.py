"""The flags of `labrys check`, checked."""

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

import msgspec

from labrys.checkers.catalogue import (
    Kind,
    checker_for,
    name_of,
    names,
)
from labrys.checkers.checker import Checker, Limits
from labrys.checkers.formats.read import AUTO, FORMATS
from labrys.checkers.formats.records.layout import layout_of
from labrys.checkers.support.supplements import Supplement
from labrys.checkers.text import json_text
from labrys.control.base.choices import check_choice
from labrys.control.errors import UsageError
from labrys.control.judging.offline.check_file import Reading
from labrys.control.systems.user_code.file_names import is_file

if TYPE_CHECKING:
    from labrys.workloads.workload import Workload


def parse_reading(
    *,
    model: str | None,
    workload: str | None,
    file_format: str,
    initial: str | None,
    keyed: bool | None,
    nil_read: str | None,
    timeout: float,
    memory: int,
    failed_cas: str | None = None,
    level: str | None = None,
    all_keys: bool = False,
    moves: int = Limits().moves,
    fields: Sequence[str] = (),
    ops: Sequence[str] = (),
    outcomes: Sequence[str] = (),
) -> Reading:
    """Return the flags of `labrys check`, checked. Raises UsageError naming the flag."""
    if model is not None and workload is not None:
        raise UsageError("--model, --workload: use only one of them; a workload implies its model")
    kind: Kind | None = model
    has_default_level = level is None
    also_checked: Sequence[Checker] = ()
    judged = None if workload is None else _workload(workload)
    if model is not None and is_file(model):
        from labrys.control.systems.registry import find_model, workload_with_model

        judged = workload_with_model(model)
        kind = find_model(model) if judged is None else None
    elif model is not None:
        check_choice("model", model, names(), where="--model")
    if judged is not None:
        usual = judged.options()
        if level is None and failed_cas is None and nil_read != "any":
            also_checked = judged.also_checked(usual)
        kind = judged.model
        level = judged.level(usual) if level is None else level
        if initial is None and judged.initial(usual) is not None:
            initial = json_text(judged.initial(usual))
    check_choice("format", file_format, (AUTO, *FORMATS), where="--format")
    if not 0 < timeout < float("inf"):
        raise UsageError(f"--check-timeout {timeout:g}: must be a number above 0")
    if moves < 1:
        raise UsageError(f"--moves {moves}: must be at least 1")
    if memory < 1:
        raise UsageError(f"--check-memory {memory}: must be at least 1")
    try:
        start = None if initial is None else msgspec.json.decode(initial)
    except (msgspec.DecodeError, RecursionError) as error:
        raise UsageError(
            f"--initial {initial!s:.200}: not JSON: {error}; write 0, null or '\"text\"'"
        ) from error
    if kind is not None:
        try:
            checker_for(kind, initial=start, nil_read=nil_read, failed_cas=failed_cas, level=level)
        except ValueError as error:
            flags = {"level": level, "nil_read": nil_read, "failed_cas": failed_cas}
            name = next((name for name in flags if name in str(error)), "initial")
            value = flags.get(name, initial)
            given = f"--{name.replace('_', '-')} {value}" if value else f"--model {name_of(kind)}"
            raise UsageError(f"{given}: {error}") from error
    try:
        layout = layout_of(fields, ops, outcomes)
    except ValueError as error:
        raise UsageError(str(error)) from error
    reading = Reading(
        kind,
        file_format,
        start,
        keyed,
        nil_read,
        timeout,
        memory,
        failed_cas,
        level,
        all_keys,
        moves,
        layout,
        has_default_level=has_default_level,
        starts_with_null=initial is not None and start is None,
        supplements=tuple(
            for_file
            for checker in also_checked
            if isinstance(checker, Supplement) and (for_file := checker.for_file(start))
        ),
    )
    return reading if judged is None else _with_client(reading, judged)


def _with_client(reading: Reading, workload: "Workload[Any]") -> Reading:
    """Add the checkers of what the workload's client asserts and promises."""
    from labrys.checkers.run.assertions import Assertions
    from labrys.workloads.promises.workload import PromiseWorkload

    if not isinstance(workload, PromiseWorkload):
        return msgspec.structs.replace(reading, assertions=Assertions())
    options = workload.options()
    return msgspec.structs.replace(
        reading,
        assertions=Assertions(workload.promise),
        supplements=tuple(workload.also_checked(options)),
        _main=workload.checker(options) if workload.promise.model is None else None,
    )


def _workload(name: str) -> "Workload[Any]":
    from labrys.workloads.registry import WORKLOADS

    if name in WORKLOADS:  # so that a file without a run does not import them
        return WORKLOADS[name]
    from labrys.control.systems.registry import SIMULATED, find_workload

    return find_workload(name, SIMULATED)


def flags_for_files(reading: Reading) -> list[str]:
    """Return the flags that ask to read a history otherwise than runs and reports are."""
    given = {
        "--initial": reading.initial is not None or reading.starts_with_null,
        "--keyed": reading.keyed is True,
        "--format": reading.file_format not in (AUTO, "jsonl"),
        "--nil-read": reading.nil_read == "any",
        "--failed-cas": reading.failed_cas == "asserted",
    }
    return [flag for flag, is_given in given.items() if is_given] + reading.layout.flag_names()
