"""Errors in a user's file that happen in a worker."""

from collections.abc import Iterator
from contextlib import contextmanager

from labrys.control.errors import LabrysError, UsageError
from labrys.control.systems.user_code import own_file


@contextmanager
def told_by_line() -> Iterator[None]:
    """Raise them as UsageError with their line, which only the worker's traceback has."""
    try:
        yield
    except (LabrysError, MemoryError):
        raise
    except Exception as error:
        if own_file.place(error) is None:
            raise
        raise UsageError(own_file.in_words(error)) from error
