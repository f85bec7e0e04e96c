"""Sends the images and mounted folders of simulated containers to the workers of a cluster.

A worker gets only those that its cache lacks, and keeps the images for the next hunt. The user's
folders, and images with secret files, are only lent to it: they are deleted when the hunt ends.
"""

import asyncio
import tarfile
import time
import weakref
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, suppress
from pathlib import Path
from secrets import token_hex
from typing import TYPE_CHECKING, Any, Final, NoReturn
from weakref import WeakValueDictionary

import click

from labrys.control.base.temporary import remove_left_folders, temporary_folder
from labrys.control.hunt.dask.container_secrets import public_images
from labrys.control.spec.compose import trees
from labrys.control.spec.compose.contents import trees_in

if TYPE_CHECKING:
    from distributed import Client, Future

_PIECE_BYTES: Final = 32 << 20
_POLL_S: Final = 0.05
_arriving: dict[str, tuple[ExitStack, Path]] = {}
"""On a worker: the archives that are being received, by their transfer."""
_loans: "WeakValueDictionary[str, _Loan]" = WeakValueDictionary()
"""On a worker: by the name of the hunt."""


class ImageSender:
    """Sends the trees of one hunt."""

    def __init__(
        self, client: "Client", hunt: str, contents: Mapping[Hashable, Any], folder: Path
    ) -> None:
        """`folder` is an empty one for their archives."""
        self._client = client
        self._hunt = hunt
        self._names = trees_in(contents)
        self._kept = public_images(contents)
        self._folder = folder
        self._supplied: set[str] = set()
        self._loans: dict[str, Future[_Loan]] = {}

    def supply(self, workers: Iterable[str]) -> None:
        """Give these workers all that they lack. Raises MachineError."""
        for worker in workers:
            if self._names and worker not in self._supplied:
                lacking = self._ask(worker, _lacking, self._names)
                if not self._kept.issuperset(lacking):
                    self._lend_to(worker)
                for name in lacking:
                    self._send(worker, name)
                self._supplied.add(worker)

    def take_back(self) -> None:
        """Delete what was lent. A worker that this misses does so when the client disconnects."""
        if self._loans:
            with suppress(Exception):  # the scheduler may be gone
                self._client.run(_end_loan, self._hunt, on_error="ignore")

    def _lend_to(self, worker: str) -> None:
        key = f"loan-{self._hunt}-{token_hex(4)}"
        loan = self._client.submit(_Loan, self._hunt, key=key, workers=[worker], priority=1)
        self._loans[worker] = loan
        while not loan.done() and worker in self._client.nthreads():
            time.sleep(_POLL_S)

    def _send(self, worker: str, name: str) -> None:
        archive, transfer = self._folder / name, token_hex(8)
        if not archive.exists():
            with archive.open("wb") as file:
                trees.pack(name, file)
        size = f"{archive.stat().st_size / 2**20:.1f} MiB"
        how_long = "only once" if name in self._kept else "for this hunt only"
        click.echo(f"--cluster: sending {name} ({size}) to {worker}, {how_long}", err=True)
        hunt = None if name in self._kept else self._hunt
        with archive.open("rb") as file:
            while piece := file.read(_PIECE_BYTES):
                self._ask(worker, _receive, hunt, transfer, piece)
        self._ask(worker, _store, hunt, transfer, name)

    def _ask(self, worker: str, function: Callable[..., Any], *args: object) -> Any:
        return self._client.run(function, *args, workers=[worker])[worker]


# ---- on a worker ---------------------------------------------------------------------------------


class _Loan:
    """The folder with the lent trees of one hunt.

    It is the result of a task, so Dask drops it, and thereby the folder, even if the hunt dies.
    """

    def __init__(self, hunt: str) -> None:
        remove_left_folders()  # such as the loan of a worker that was killed
        left = ExitStack()
        self.folder = left.enter_context(temporary_folder("loan"))
        self.roots: dict[str, Path] = {}
        self.end = weakref.finalize(self, left.close)
        _loans[hunt] = self

    def __reduce__(self) -> NoReturn:
        raise TypeError("a loan stays in the memory of its worker")


def lent_for(hunt: str) -> dict[str, Path]:
    """Return the roots of the trees that this worker has borrowed for a hunt."""
    loan = _loans.get(hunt)
    return {} if loan is None else dict(loan.roots)


async def _end_loan(hunt: str) -> None:
    if (loan := _loans.pop(hunt, None)) is not None:
        await asyncio.to_thread(loan.end)


def _lacking(names: Sequence[str]) -> list[str]:
    trees.release()  # those of an earlier hunt
    return [name for name in names if not trees.is_stored(name)]


def _receive(hunt: str | None, transfer: str, piece: bytes) -> None:
    if transfer not in _arriving:
        left = ExitStack()
        place = None if hunt is None else _loans[hunt].folder
        _arriving[transfer] = left, left.enter_context(temporary_folder("image", place)) / "archive"
    with _arriving[transfer][1].open("ab") as file:
        file.write(piece)


async def _store(hunt: str | None, transfer: str, name: str) -> None:
    left, path = _arriving.pop(transfer)

    def entries() -> Iterator[trees.Entry]:
        with tarfile.open(path, "r|gz") as archive:
            yield from trees.entries_in(archive)

    with left:  # in a thread, or the scheduler would take the worker for dead meanwhile
        if hunt is None:
            await asyncio.to_thread(trees.store, name, entries)
        else:
            loan = _loans[hunt]
            await asyncio.to_thread(trees.write, entries(), loan.folder / name)
            loan.roots[name] = loan.folder / name
