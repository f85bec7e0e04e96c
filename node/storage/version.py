"""Which version of labrys wrote a file, for a version that cannot read it."""

from typing import Final

RELEASE: Final = "0.7.0"
"""This version; here, because looking it up in the installed package would slow every start."""


def written_by(file_format: int, release: str, own_format: int) -> str:
    """Say why a file in another format cannot be read."""
    writer = f"labrys {release}" if release else "another version of labrys"
    return (
        f"is in format {file_format}, written by {writer}; this is labrys {RELEASE}, which reads "
        f"format {own_format}"
    )
