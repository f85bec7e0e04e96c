"""The log of a run, with the errors and the duration of its steps."""

import traceback
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from labrys.control.base.interruption import Interrupted
from labrys.control.base.own_errors.watch import mark_as_shown
from labrys.control.base.secrets.masking import masked
from labrys.control.errors import InternalError, LabrysError
from labrys.control.report.terminal.progress import Routine
from labrys.control.store.files import originals
from labrys.control.systems.user_code.own_file import in_words


class Journal:
    """Writes `run.log`. Neither a full disk nor a closed terminal ends the run here."""

    def __init__(
        self,
        log: Path,
        clock_ns: Callable[[], int],
        show: Callable[[str], None] = lambda line: None,
    ) -> None:
        """`show` gets each line for the terminal."""
        self._log = log.open("a", buffering=1)
        self._found = originals.found(log.parent)
        self._clock_ns = clock_ns
        self._show = show
        self.failures: list[str] = []
        """The errors of the steps. Any one of them makes the verdict `error`."""
        self.timings: dict[str, float] = {}

    def say(self, line: str) -> None:
        """Log a line and show it."""
        if (safe := self._found.hide(masked(line))) != line:
            line = type(line)(safe)
        self._write(f"{self._clock_ns() / 1e9:9.3f}  {line}\n")
        with suppress(OSError):
            self._show(line)

    def log_step(self, line: str) -> None:
        """Log a routine line, which the terminal may leave out."""
        self.say(Routine(line))

    @contextmanager
    def step(
        self,
        name: str,
        *,
        seconds_as: str | None = None,
        clock_ns: Callable[[], int] | None = None,
    ) -> Iterator[None]:
        """Do a step; record its error instead of ending the run, and how long it took.

        The time is measured on the run's own clock, unless another one is given.
        """
        clock_ns = clock_ns or self._clock_ns
        began_ns = clock_ns()
        try:
            yield
        except Interrupted:
            self.say(f"{name}: interrupted")
        except (Exception, SystemExit) as error:
            text = self._found.hide(describe(error))
            self.failures.append(f"{name}: {text}")
            mark_as_shown(error)
            if isinstance(error, InternalError) or not isinstance(error, LabrysError):
                self._write(traceback.format_exc())
            # The verdict reports the error, unless the run begins again after its set-up.
            say = self.say if name == "set-up" else self.log_step
            say(f"{name} failed: {text}")
        finally:
            if seconds_as is not None:
                self.timings[seconds_as] = (clock_ns() - began_ns) / 1e9

    def reopen(self) -> None:
        """Continue in the file that has replaced the log."""
        with suppress(OSError):
            fresh = Path(self._log.name).open("a", buffering=1)  # noqa: SIM115 (`close` ends it)
            self.close()
            self._log = fresh

    def close(self) -> None:
        """Close the log. Later lines are only shown."""
        with suppress(OSError):
            self._log.close()

    def _write(self, text: str) -> None:
        if self._log.closed:  # The clients of a lead-in outlive its run.
            return
        with suppress(OSError):
            self._log.write(self._found.hide(masked(text)))


def describe(error: BaseException) -> str:
    """Return the text of an error: labrys' own errors as they are, others with type and place."""
    text = str(error) if isinstance(error, LabrysError) else in_words(error)
    if isinstance(error, BaseExceptionGroup):
        text += "".join(f"; {describe(inner)}" for inner in error.exceptions)
    return text + "".join(f"; {note}" for note in getattr(error, "__notes__", ()))
