"""The form in which experiments run a test, and shrinking stores it."""

import msgspec

from labrys.control.spec.spec import Spec, resolve


def as_written(spec: Spec) -> Spec:
    """Return the test that `shrunk.yaml` would state for this spec. Raises UsageError.

    Every try runs in this form, because a regression test does not end like other tests.
    """
    return resolve(msgspec.to_builtins(spec) | {"regression": spec._is_listed})
