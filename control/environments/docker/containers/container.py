"""A database that is a container: faults reach it through the Docker engine."""

import shutil
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any, Literal

import requests
from docker.errors import APIError, DockerException
from docker.models.containers import Container

from labrys.checkers.logs.marks import ENDED, GRACE_S
from labrys.control.base.temporary import on_disk, temporary_folder
from labrys.control.environments.docker.containers.discovery import assert_can_stop
from labrys.control.environments.docker.containers.lives import EVENTS, Lives, time_ns
from labrys.control.environments.docker.containers.output import Output
from labrys.control.environments.process import KILL_TIMEOUT_S, State
from labrys.control.errors import ClusterError

_CONFLICT = 409
"""The engine's answer when a container is already in the wanted state."""


class Program:
    """The container that runs the database of one node. Methods raise ClusterError.

    As with processes, it is no error to kill a dead one or to continue a running one.
    """

    def __init__(
        self, node: str, container: Container, since_s: float = 1, *, was_killed: bool = False
    ) -> None:
        """`since_s` is the Unix time from which its log belongs to the run; `was_killed`: if it is
        dead, it may have been killed."""
        self._node = node
        self._since_s = since_s
        self._was_killed = was_killed
        self._ended_itself = False
        self.container = container
        self.lives: Lives | None = None
        self._events: Any = None
        self.output: Output | None = None
        self._following = ExitStack()
        self._finished = ""
        """When it had last ended before it was watched; the engine may have forgotten that."""

    def watch(self, on_change: Callable[[], None] = lambda: None) -> None:
        """Record its starts and ends until `_unwatch`, and call `on_change` after each."""
        container = self.container
        assert container.client is not None, "made by a client"
        self.lives = Lives(container.attrs["Config"].get("StopSignal"), on_change)
        self._finished = container.attrs["State"]["FinishedAt"]
        filters: dict[str, Any] = {"container": container.id, "event": EVENTS}
        with self.asked("watching"):
            since_s = int(self._since_s)
            self._events = container.client.events(since_s, filters=filters, decode=True)
        self.lives.follow(self._events)

    def follow(self) -> None:
        """Copy the output of a watched container while it is written, until `save_log`.

        The copy is not masked yet, so it stays outside the run directory.
        """
        folder = self._following.enter_context(temporary_folder("output", on_disk()))
        self.output = self._output_to(folder / "log")
        self._following.callback(self.output.end)
        self.output.follow()

    def unwatch(self) -> None:
        self._following.close()
        if self.lives is not None and self._events is not None:
            self._events.close()
            self.lives.join()
            self._events._response.close()  # the SDK leaves it to the garbage collector
            self._events = None

    def state(self) -> State:
        """Return whether the database runs, is paused or is dead."""
        with self.asked("checking the state of"):
            self.container.reload()
        found = self.container.attrs["State"]
        if found["Paused"]:
            return State.STOPPED
        return State.RUNNING if found["Running"] else State.DEAD

    def start(self) -> None:
        """Start it; does nothing if it is running or paused."""
        if self.state() is State.DEAD:
            self._ended_itself |= _has_run(self.container) and not self._was_killed
            self._was_killed = False
            with self.asked("starting"):
                self.container.start()
            self.state()

    def kill(self) -> None:
        """Kill all its processes, also paused ones, and wait until they are gone."""
        if self.state() is State.DEAD:
            return
        assert_can_stop(self._node, self.container)
        self._was_killed = True
        with self.asked("killing"):
            self.container.kill()
        with self.asked("waiting for"):
            self.container.wait(timeout=KILL_TIMEOUT_S)
        self.state()

    def stop(self) -> None:
        """Send its stop signal, and kill it if it outlasts its grace period."""
        if self.state() is not State.DEAD:
            assert_can_stop(self._node, self.container)
            self._was_killed = True
            grace_s = self.container.attrs["Config"].get("StopTimeout")
            with self.asked("stopping"):  # With a negative limit, Docker would wait for ever.
                self.container.stop(timeout=GRACE_S if grace_s is None or grace_s < 0 else grace_s)

    def pause(self) -> None:
        """Stop all its processes for a while."""
        with self.asked("pausing"):
            self.container.pause()

    def resume(self) -> None:
        """Let them continue, if they are paused."""
        if self.state() is State.STOPPED:
            with self.asked("continuing"):
                self.container.unpause()

    def log(self, lines: int | Literal["all"] = "all") -> str:
        """Return its output, or the last lines of it."""
        with self.asked("reading the log of"):
            return self.container.logs(tail=lines, since=self._since_s).decode(errors="replace")
        return ""

    def save_log(self, into: Path) -> None:
        """Write its whole output to the folder `into`, with marks as `process` makes them."""
        is_dead = self.state() is State.DEAD
        lives, is_known = self.lives, True
        if lives is not None:
            finished = self.container.attrs["State"]["FinishedAt"]
            until_ns = 0 if finished == self._finished else time_ns(finished) or 0
            is_known = lives.endings(until_ns) is not None
        output, self.output = self.output or self._output_to(into / "log"), None
        with self._following:
            output.end()
            try:
                output.catch_up()
            except ClusterError:  # The container still runs, and may have been writing a line.
                output.catch_up()
            finally:
                into.mkdir(parents=True, exist_ok=True)
                shutil.move(output.file, into / "log")
        if lives is None and (self._ended_itself or (is_dead and not self._was_killed)):
            output.mark(ENDED)
        if not is_known:
            raise ClusterError(f"{self._node}: Docker did not report the container's exit status")

    def _output_to(self, file: Path) -> Output:
        lives = self.lives or Lives(None, lambda: None)
        return Output(self.container, lives, self._since_s, file, self.asked)

    @contextmanager
    def asked(self, what: str) -> Iterator[None]:
        """Turn errors of the engine into ClusterError, but a conflict into nothing."""
        try:
            yield
        except (DockerException, requests.RequestException) as error:
            if not isinstance(error, APIError) or error.status_code != _CONFLICT:
                name = self.container.name
                raise ClusterError(f"{self._node}: {what} {name} failed: {error}") from error


def variables(environ: Mapping[str, str]) -> dict[str, str]:
    """Return the environment variables for a database in an image that labrys does not know.

    A library to preload need not fit that image. Without it, clocks are changed in the vDSO.
    """
    return {name: value for name, value in environ.items() if name != "LD_PRELOAD"}


class Programs:
    """The part of an environment whose databases are containers: what a system does to them."""

    programs: dict[str, Program]
    """By node. One that does not exist yet is dead."""

    def start(self, node: str) -> None:
        """Start the database, unless it is running or paused."""
        self.programs[node].start()

    def kill(self, node: str) -> None:
        """Kill the container of the database."""
        if node in self.programs:
            self.programs[node].kill()

    def pause(self, node: str) -> None:
        """Pause it."""
        if node in self.programs:
            self.programs[node].pause()

    def resume(self, node: str) -> None:
        """Continue it."""
        if node in self.programs:
            self.programs[node].resume()

    def state(self, node: str) -> State:
        """Return the state of the database."""
        return self.programs[node].state() if node in self.programs else State.DEAD

    def log_tail(self, node: str, lines: int) -> tuple[str, ...]:
        """Return the last lines of the output of the database."""
        return tuple(self.programs[node].log(lines).splitlines())

    def _unwatch(self) -> None:
        for program in self.programs.values():
            program.unwatch()

    def collect_logs(self, node: str, into: Path) -> None:
        """Write the output of the database to `into`."""
        if node in self.programs:
            self.programs[node].save_log(into)


def _has_run(container: Container) -> bool:
    return bool(container.attrs["State"]["Status"] != "created")
