"""`labrys hunt --cluster`: the workers of a Dask cluster run the seeds, also on other machines.

A seed is a task. Dask decides which worker runs it, and runs it again when a worker is lost; only
as many tasks are submitted as keep all workers busy. The directory of a finding comes back as an
archive. The user's files are the result of a task on which all seeds depend, so Dask copies them to
each worker once, and drops them when the hunt is gone.

A process runs one simulation at a time, because the clocks and the randomness of the whole process
are guarded meanwhile (`labrys.control.sim.raftkv.guard`). So a worker should have one thread.
"""

import importlib.metadata
import io
import itertools
import logging
import platform
import shlex
import shutil
import socket
import tarfile
import threading
import time
import warnings
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final
from weakref import WeakValueDictionary

import click
import msgspec

from labrys.checkers.verdict import Verdict
from labrys.control.base.fingerprint import fingerprint
from labrys.control.base.forking import Died
from labrys.control.base.temporary import temporary_folder
from labrys.control.environments.archives import unpack_logs
from labrys.control.errors import LabrysError, MachineError, UsageError
from labrys.control.experiments.own_errors import told_by_line
from labrys.control.experiments.workers import STOPPED_WITHIN_S
from labrys.control.hunt.dask.images import ImageSender, lent_for
from labrys.control.hunt.dask.own_files import OwnFiles, own_files
from labrys.control.hunt.dask.visitor import Visitor
from labrys.control.hunt.trial import Hunted, RunAll, Trial
from labrys.control.hunt.workers.under_way import in_words
from labrys.control.hunt.workers.watch import HuntStop
from labrys.control.report.page import write_report
from labrys.control.run.branches.shared_stop import SharedStop
from labrys.control.scenario.rerun import rerun_command
from labrys.control.scenario.spec_file import as_written
from labrys.control.spec.project import secret_options
from labrys.control.spec.project.tested import Tested, read_tested
from labrys.control.store.files.kept_data import DATA
from labrys.control.store.files.masked import evidence_checksum, remove_secret_files
from labrys.control.store.files.masked_logs import store_logs
from labrys.control.store.new_run import fresh_run_folder
from labrys.control.store.provenance.record import write_sealed
from labrys.control.store.run_directory import REPORT, RESULTS, RunDirectory
from labrys.control.store.run_state import SPEC

if TYPE_CHECKING:
    from distributed import Client, Future

CONNECT_TIMEOUT_S: Final = 10.0
WORKERS_TIMEOUT_S: Final = 60.0
"""How long a cluster may be without any worker: lost ones may be replaced."""
POLL_S: Final = 0.3
TASKS_PER_WORKER: Final = 3
Tried = tuple[Hunted, bytes | None]
"""The result of a seed, and the run directory of a finding."""
_one_at_a_time = threading.Lock()
_stops: defaultdict[str, SharedStop] = defaultdict(SharedStop)
_visitors: WeakValueDictionary[str, Visitor] = WeakValueDictionary()
_running: dict[str, tuple[int, Path]] = {}
"""On a worker: by the name of the hunt. A seed that is running comes with its temporary folder."""
_ASK_EVERY_S: Final = 1.0


@contextmanager
def dask_pool(
    address: str, trial: Trial, runs_dir: Path, asked: threading.Event
) -> Iterator[RunAll]:
    """Yield a function that runs seeds on the Dask cluster whose scheduler is at `address`.

    Stops when `asked` is set, and cancels submitted tasks. Raises UsageError for an invalid
    address or too many files, and MachineError if there is no such cluster, or if it has different
    code.
    """
    own = own_files(trial.spec, runs_dir)  # it forks, so before Dask starts threads
    client = _connect(address)
    try:
        _assert_alike(client, address)
        for line in own.lines() if own else ():
            click.echo(line, err=True)
        with temporary_folder("images") as folder:
            hunt = _new_name()
            images = ImageSender(client, hunt, own.rehearsal.contents if own else {}, folder)
            workers = _Workers(client, address, trial, runs_dir, own, images.supply, hunt)
            if isinstance(asked, HuntStop):
                asked.doing = workers.doing
            try:
                yield partial(workers.run_all, asked)
            finally:
                images.take_back()
    finally:
        client.close()


def _new_name() -> str:
    return f"labrys-hunt-{time.time_ns():x}"


def _connect(address: str) -> "Client":
    try:
        from distributed import Client
    except ImportError as error:
        raise MachineError(
            f"--cluster needs Dask, which is not installed here ({error}): pip install distributed"
        ) from error
    # Messages of Dask, tornado and asyncio about lost connections are replaced by one line here; no
    # other part of labrys uses `logging`.
    logging.disable(logging.CRITICAL)
    warnings.filterwarnings("ignore", module="distributed")
    try:
        return Client(address, timeout=CONNECT_TIMEOUT_S)
    except ValueError as error:
        raise UsageError(f"--cluster {address}: not an address such as tcp://HOST:8786") from error
    except OSError as error:
        raise MachineError(
            f"--cluster {address}: no Dask scheduler answers there within {CONNECT_TIMEOUT_S:g} s; "
            "`dask scheduler` starts one and prints its address"
        ) from error


def _assert_alike(client: "Client", address: str) -> None:
    """Raise MachineError unless there are workers, and all have the same Python and the same
    code."""
    from distributed import TimeoutError as NoWorkers

    try:
        client.wait_for_workers(1, timeout=CONNECT_TIMEOUT_S)
    except NoWorkers as error:
        raise MachineError(
            f"--cluster {address}: the cluster has no workers; start some with `dask worker "
            f"{address} --nthreads 1 --nworkers auto`"
        ) from error
    for what, ask, args in (
        ("Python", platform.python_version, ()),
        ("labrys", importlib.metadata.version, ("labrys",)),
        ("labrys code", fingerprint, ()),
    ):
        mine = ask(*args)
        for worker, theirs in client.run(ask, *args, on_error="return").items():
            if isinstance(theirs, Exception):
                theirs = "none"
            if theirs != mine:
                raise MachineError(
                    f"--cluster {address}: the {what} of the worker {worker} is {theirs}, but "
                    f"this machine has {mine}. They must match for seeds to be reproducible, so "
                    "start the workers from an identical environment"
                )


# ---- here ----------------------------------------------------------------------------------------


class _Workers:
    """The workers of one cluster, for one hunt."""

    def __init__(
        self,
        client: "Client",
        address: str,
        trial: Trial,
        runs_dir: Path,
        own: OwnFiles | None = None,
        supply: Callable[[Sequence[str]], None] = lambda workers: None,
        hunt: str | None = None,
    ) -> None:
        """`supply` is told of the workers before any of them gets a seed."""
        self._supply = supply
        self._tested = own.rehearsal.tested if own else None
        self._client = client
        self._address = address
        self._trial = trial
        self._runs_dir = runs_dir
        self._hunt = hunt or _new_name()
        self._seen_s = time.monotonic()
        self._workers: list[str] = []
        self._given_to: dict[int, str] = {}
        """The worker of each seed that is under way."""
        self._asked_s = time.monotonic()
        self._asking: threading.Thread | None = None
        self._answers: list[tuple[int, str]] = []
        self._visitor = own and client.submit(
            partial(Visitor, own, trial.spec, partial(_stop_seeds, self._hunt)),
            key=f"files-{self._hunt}",
        )

    def run_all(self, asked: threading.Event, seeds: Sequence[int]) -> Iterator[Hunted]:
        """Run these seeds, and yield their results."""
        from distributed import CancelledError, wait
        from distributed import TimeoutError as NothingYet

        to_do, left = iter(seeds), len(seeds)
        under_way: dict[Future[Tried], int] = {}
        try:
            while left and not asked.is_set():
                room = TASKS_PER_WORKER * self._count(left) - len(under_way)
                for seed in itertools.islice(to_do, max(0, room)):
                    under_way[self._hand_out(seed)] = seed
                try:
                    done = wait([*under_way], timeout=POLL_S, return_when="FIRST_COMPLETED").done
                except NothingYet:
                    self._ask_for_progress()
                    continue
                for task in sorted(done, key=under_way.__getitem__):
                    left -= 1
                    yield self._taken_in(task, under_way.pop(task))
            yield from self._last_results(under_way)
        except (CancelledError, OSError) as error:
            raise MachineError(
                f"--cluster {self._address}: lost the connection to the scheduler; {left} seeds "
                "were not run"
            ) from error
        finally:
            with suppress(Exception):  # the scheduler may be gone
                self._client.cancel([*under_way], force=True)
                if under_way:
                    self._client.run(_stop_seeds, self._hunt)

    def doing(self) -> dict[int, str]:
        """Return what the seeds under way were doing when the workers last answered."""
        return {seed: words for seed, words in self._answers if seed in self._given_to}

    def _ask_for_progress(self) -> None:
        """Ask the workers in the background, because one that hangs must not hold up the hunt."""

        def ask() -> None:
            with suppress(Exception):  # `run_all` reports a lost scheduler
                answers = self._client.run(_progress, self._hunt, on_error="ignore")
                self._answers = [*filter(None, answers.values())]

        is_busy = self._asking is not None and self._asking.is_alive()
        if time.monotonic() - self._asked_s >= _ASK_EVERY_S and not is_busy:
            self._asked_s, self._asking = (
                time.monotonic(),
                threading.Thread(target=ask, daemon=True),
            )
            self._asking.start()

    def _last_results(self, under_way: "dict[Future[Tried], int]") -> Iterator[Hunted]:
        """End the seeds that are under way, and yield those that had begun."""
        from distributed import TimeoutError as NotAll
        from distributed import wait

        if not under_way:
            return
        self._client.run(_stop_seeds, self._hunt, on_error="ignore")
        with suppress(NotAll):
            wait([*under_way], timeout=STOPPED_WITHIN_S)
        for task, seed in under_way.items():
            if task.status == "finished" and task.result()[0].covered is not None:
                yield self._taken_in(task, seed)
            elif status := self.doing().get(seed):
                yield Hunted.unchecked(seed, status)

    def _count(self, left: int) -> int:
        """Return the number of workers. Raises MachineError when there was none for too long."""
        self._workers = [*self._client.nthreads()]
        if self._workers:
            self._supply(self._workers)
            self._seen_s = time.monotonic()
        elif time.monotonic() - self._seen_s > WORKERS_TIMEOUT_S:
            raise MachineError(
                f"--cluster {self._address}: the cluster has had no worker for "
                f"{WORKERS_TIMEOUT_S:g} s; {left} seeds were not run"
            )
        return len(self._workers)

    def _hand_out(self, seed: int) -> "Future[Tried]":
        # Left to itself, Dask would prefer the workers that have the files already.
        worker = min(self._workers, key=Counter(self._given_to.values()).__getitem__)
        self._given_to[seed] = worker
        return self._client.submit(
            partial(_try_seed, self._hunt, self._trial, fingerprint(), seed),
            self._visitor,
            key=f"{self._hunt}-{seed}",
            workers=[worker],
            allow_other_workers=True,
        )

    def _taken_in(self, task: "Future[Tried]", seed: int) -> Hunted:
        from distributed import CancelledError, KilledWorker

        self._given_to.pop(seed, None)
        try:
            hunted, archive = task.result()
        except KilledWorker as killed:
            times = killed.allowed_failures + 1
            return self._trial.failed(
                seed,
                f"the worker died in {times} of {times} attempts, the last time on "
                f"{killed.last_worker.address}; it may have run out of memory",
            )
        except (CancelledError, OSError, LabrysError):
            raise
        except Exception as error:
            raise MachineError(
                f"--cluster {self._address}: a worker could not run seed {seed}: "
                f"{type(error).__name__}: {error}"
            ) from error
        return hunted if archive is None else self._unpacked(hunted, archive)

    def _unpacked(self, finding: Hunted, archive: bytes) -> Hunted:
        """Create the run directory of a finding on this machine."""
        assert self._trial.spec.name is not None, "only a resolved spec can be run"
        assert finding.path is not None, "only a run with a directory has an archive"
        stamp = Path(finding.path).name
        run = RunDirectory(fresh_run_folder(self._runs_dir, self._trial.spec.name, stamp))
        with temporary_folder("unmasked") as folder:
            unpack_logs(f"seed {finding.seed}", archive, folder)
            has_changed = store_logs(folder)  # This machine knows more credentials than the worker.
            remove_secret_files(folder / DATA)
            results = RunDirectory(folder).stored_results()
            for each in folder.iterdir():
                if each.name not in (RESULTS, REPORT):
                    shutil.move(each, run.path)
        if has_changed:
            results = msgspec.structs.replace(results, masked=evidence_checksum(run.path))
        recheck = shlex.join(["labrys", "check", str(run.path)])
        # The worker has written it for its own folder, which has other defaults, or none.
        rerun = rerun_command(
            self._trial.spec_of(finding.seed),
            saved_as=str(run.path / SPEC),
            after_violation="--to-the-end" in shlex.split(finding.rerun or ""),
        )
        results = msgspec.structs.replace(results, rerun=rerun, recheck=recheck)
        run.write_results(results.without_credentials())
        if self._tested is not None and (theirs := read_tested(run.path)) is not None:
            _write_tested(run, self._tested, theirs)
        if finding.is_finding:  # the hunt keeps only one suspect run, and writes its report
            write_report(run.path)
        return msgspec.structs.replace(finding, path=str(run.path), rerun=rerun)


def _write_tested(run: RunDirectory, ours: Tested, theirs: Tested) -> None:
    """Record the files that the worker used, in the checkout that only this machine has."""
    tested = msgspec.structs.replace(
        ours, run=str(run.path.resolve()), files=theirs.files, programs=theirs.programs
    )
    write_sealed(run.path, tested, as_written(run.path / SPEC))


# ---- on a worker ---------------------------------------------------------------------------------


def _try_seed(hunt: str, trial: Trial, code: str, seed: int, visitor: Visitor | None) -> Tried:
    if fingerprint() != code:
        # This worker joined after the check of the others.
        raise MachineError(f"the worker on {socket.gethostname()} runs different labrys code")
    secret_options.may_remember = False
    with _one_at_a_time:
        if visitor is not None:
            _visitors[hunt] = visitor
        if _stops[hunt].count:
            return Hunted(seed, Verdict.UNKNOWN, 0.0, "the hunt has ended"), None
        with temporary_folder("hunt", None if visitor is None else visitor.folder) as folder:
            work, _running[hunt] = partial(_run, hunt, trial, seed, folder), (seed, folder)
            try:
                tried = work() if visitor is None else visitor.call(work, lent_for(hunt))
            finally:
                del _running[hunt]
    if isinstance(tried, Died):
        return trial.failed(seed, f"the process of the run died: {tried}"), None
    return tried


def _run(hunt: str, trial: Trial, seed: int, folder: Path) -> Tried:
    with told_by_line():
        hunted = trial.run(folder, seed, folder, stop=_stops[hunt])
        return hunted, None if hunted.path is None else _packed(Path(hunted.path))


def _progress(hunt: str) -> tuple[int, str] | None:
    if (running := _running.get(hunt)) is None:
        return None
    seed, folder = running
    return seed, in_words(seed, folder / str(seed))


def _stop_seeds(hunt: str) -> None:
    _stops[hunt].asked.set()
    if (visitor := _visitors.get(hunt)) is not None:
        visitor.interrupt()


def _packed(folder: Path) -> bytes:
    """Return an archive of a run directory, with the modes of its files."""
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w", dereference=True) as archive:
        for path in filter(Path.is_file, sorted(folder.rglob("*"))):
            archive.add(path, path.relative_to(folder.parent))
    return buffer.getvalue()
