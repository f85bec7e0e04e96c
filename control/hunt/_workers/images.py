"""Sends the images and mounted folders of simulated containers to the workers of a cluster.

A worker gets only those that its cache lacks, so the next hunt sends nothing.
"""

import asyncio
import tarfile
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import ExitStack
from pathlib import Path
from secrets import token_hex
from typing import TYPE_CHECKING, Any, Final

import click

from labrys.control._compose import trees
from labrys.control.temporary import temporary_folder

if TYPE_CHECKING:
    from distributed import Client

_PIECE_BYTES: Final = 32 << 20
_arriving: dict[str, tuple[ExitStack, Path]] = {}
"""On a worker: the archives that are being received, by their transfer."""


class ImageSender:
    """Sends the trees of one hunt."""

    def __init__(self, client: "Client", names: Sequence[str], folder: Path) -> None:
        """`folder` is an empty one for their archives."""
        self._client = client
        self._names = names
        self._folder = folder
        self._supplied: set[str] = set()

    def supply(self, workers: Iterable[str]) -> None:
        """Give these workers all that they lack. Raises MachineError."""
        for worker in workers:
            if self._names and worker not in self._supplied:
                for name in self._ask(worker, _lacking, self._names):
                    self._send(worker, name)
                self._supplied.add(worker)

    def _send(self, worker: str, name: str) -> None:
        archive, transfer = self._folder / name, token_hex(8)
        if not archive.exists():
            with archive.open("wb") as file:
                trees.pack(name, file)
        size = f"{archive.stat().st_size / 2**20:.1f} MiB"
        click.echo(f"--cluster: sending {name} ({size}) to {worker}, only once", err=True)
        with archive.open("rb") as file:
            while piece := file.read(_PIECE_BYTES):
                self._ask(worker, _receive, transfer, piece)
        self._ask(worker, _store, transfer, name)

    def _ask(self, worker: str, function: Callable[..., Any], *args: object) -> Any:
        return self._client.run(function, *args, workers=[worker])[worker]


# ---- on a worker ---------------------------------------------------------------------------------


def _lacking(names: Sequence[str]) -> list[str]:
    trees.release()  # those of an earlier hunt
    return [name for name in names if not trees.is_stored(name)]


def _receive(transfer: str, piece: bytes) -> None:
    if transfer not in _arriving:
        left = ExitStack()
        _arriving[transfer] = left, left.enter_context(temporary_folder("image")) / "archive"
    with _arriving[transfer][1].open("ab") as file:
        file.write(piece)


async def _store(transfer: str, name: str) -> None:
    left, path = _arriving.pop(transfer)

    def entries() -> Iterator[trees.Entry]:
        with tarfile.open(path, "r|gz") as archive:
            yield from trees.entries_in(archive)

    with left:  # in a thread, or the scheduler would take the worker for dead meanwhile
        await asyncio.to_thread(trees.store, name, entries)
