"""The form in which experiments run a test, and shrinking stores it."""

import msgspec

from labrys.control.scenario.resolve import resolve
from labrys.control.spec.spec import Spec


def as_written(spec: Spec) -> Spec:
    """Return the test that `shrunk.yaml` would state for this spec. Raises UsageError.

    Every try runs in this form, because a regression test does not end like other tests.
    """
    if is_control(spec):
        return spec
    return resolve(msgspec.to_builtins(spec) | {"regression": spec.is_listed})


def is_control(spec: Spec) -> bool:
    """Whether all faults of a test are due only after its end. No file can state such a test."""
    return bool(spec.fault_plan) and all(fault.at_s > spec.time_limit for fault in spec.fault_plan)
