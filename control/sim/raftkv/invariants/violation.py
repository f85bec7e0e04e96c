"""The error for a violated invariant."""


class Violation(AssertionError):
    """An invariant of Raft was violated."""
