"""Notices a crash of a real node while the run goes on.

It keeps an excerpt of each log in memory, and gives the excerpts to the logs checker whenever a new
line may report a crash. In any doubt it says nothing, because the check at the end sees every line.
"""

import shlex
import threading
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Final, cast

import msgspec

from labrys.checkers import kinds
from labrys.checkers.checker import Evidence
from labrys.checkers.fault import FaultEvent
from labrys.checkers.history import History
from labrys.checkers.logs.by_role import STARTS_WITHIN_MS
from labrys.checkers.logs.checker import LogPatterns
from labrys.checkers.logs.excerpt import excerpt
from labrys.checkers.logs.excuses import Excuses
from labrys.checkers.logs.lives import LogReader
from labrys.checkers.logs.marks import ENDED, STARTED, read_end
from labrys.checkers.verdict import Finding
from labrys.control.base.secrets import masking
from labrys.control.environments.base import check
from labrys.control.environments.scripts import run_script
from labrys.control.environments.supervisor import Origin, supervisor_of
from labrys.control.errors import LabrysError
from labrys.control.nemesis.ledger import read_ledger
from labrys.control.run.logs.log_files import log_checkers
from labrys.control.run.stage import Stage
from labrys.control.store.files.log_files import FOLDER
from labrys.control.store.run_directory import RunDirectory
from labrys.control.systems.process_system import ProcessSystem
from labrys.control.systems.roles.stack import parts_of

if TYPE_CHECKING:
    from labrys.control.environments.docker.containers.supervisor import ContainerSupervisor

_EVERY_S: Final = 1.0
_READ_WITHIN_S: Final = 10.0
_NEW_BYTES_MAX: Final = 1 << 20
"""If a log grows by more between two looks, only the marks in the earlier part are read."""
_LAST_LINES: Final = 1_000
_LINES_MAX: Final = 50_000
"""A node with more lines that matter exits so often that it is left to the check at the end."""
_OUTPUT: Final = "log"
_NEXT: Final = "\n\0labrys: next file: "
_READ: Final = f"""\
for file in $files; do
    [ -f "$file" ] || continue
    place "$file"
    size=$(wc -c <"$file")
    [ "$size" -ge "$at" ] || at=0
    [ "$size" -gt "$at" ] || continue
    printf '\\n\\0labrys: next file: %s %s\\n' "$size" "$file"
    if [ $((size - at)) -gt {_NEW_BYTES_MAX} ]; then
        echo
        part "$file" $at $((size - at - {_NEW_BYTES_MAX})) | grep -a '^labrys: '
        at=$((size - {_NEW_BYTES_MAX}))
        part "$file" $at $((size - at)) | tail -n +2
    else
        part "$file" $at $((size - at))
    fi
done
"""


class _Log:
    """What matters of one file so far."""

    def __init__(self) -> None:
        self.size = 0
        self.lines: list[str] = []
        self._unfinished = ""

    def add(self, size: int, text: str, readers: Sequence[LogReader]) -> bool:
        """Take the text up to this size, and return whether it may report a crash."""
        *new, self._unfinished = (self._unfinished + text).split("\n")
        self.size = size
        self.lines += new
        if len(self.lines) > 2 * _LAST_LINES:
            self.lines = [*excerpt(self.lines, readers, _LAST_LINES)]
        lives = (life for reader in readers for life in reader.lives(new, is_marked=True))
        return any(life.end or life.reports or life.mention for life in lives)


class _Node:
    """The logs of one node."""

    def __init__(
        self, name: str, part: ProcessSystem, checkers: Sequence[LogPatterns], copies: Path | None
    ) -> None:
        self.name = name
        self.part = part
        self.logs: dict[str, _Log] = {}
        self.has_news = False
        self._readers = [each.of_node(name).reader for each in checkers]
        self._supervisor = supervisor_of(part.env, part.process_name)
        self._copies = copies

    def read(self) -> bool:
        """Read the new lines, and return whether they may report a crash. Raises ClusterError."""
        with self.part._labrys_start_locks.setdefault(self.name, threading.Lock()):
            self._supervisor.note_end(self.name)
        has_news = False
        for piece in self._new_text().split(_NEXT)[1:]:
            head, _, text = piece.partition("\n")
            size, _, file = head.partition(" ")
            has_news |= self.logs.setdefault(file, _Log()).add(int(size), text, self._readers)
        return has_news

    def _new_text(self) -> str:
        env, text = self.part.env, ""
        if self._supervisor.origin is Origin.INSTALLED:
            script = self._script(env.log_dir(self.name), f"{_OUTPUT} {FOLDER}/*")
            done = env.run(self.name, script, timeout_s=_READ_WITHIN_S)
            text = check(self.name, "reading its logs", done)
        elif folder := cast("ContainerSupervisor", self._supervisor).copy_of_output(self.name):
            text = run_script(self._script(folder, _OUTPUT), _READ_WITHIN_S).out
        if self._copies is not None:
            text += run_script(self._script(self._copies, "./*"), _READ_WITHIN_S).out
        return text

    def _script(self, folder: str | Path, files: str) -> str:
        places = "".join(
            f"{shlex.quote(name)}) at={log.size};; " for name, log in self.logs.items()
        )
        return f"""\
cd {shlex.quote(str(folder))} || exit 0
files='{files}'
place() {{ case $1 in {places}*) at=0;; esac; }}
part() {{ tail -c +$(($2 + 1)) "$1" | head -c $3; }}
{_READ}exit 0
"""


class CrashWatch:
    """Looks at the logs of all nodes in the background, and tells of each node's first crash."""

    def __init__(
        self,
        stage: Stage,
        directory: RunDirectory,
        local_copies: Mapping[str, Path],
        say: Callable[[str], None],
    ) -> None:
        """For `local_copies`, see `LogFiles`."""
        self._local_copies = local_copies
        self._stage = stage
        self._directory = directory
        self._say = say
        self._ledger: tuple[int, Sequence[FaultEvent]] = 0, ()
        """The size of the ledger when it was last read, and its events."""
        self._ended = threading.Event()
        self._thread = threading.Thread(target=self._run, name="crash-watch", daemon=True)
        self.on_crash: Callable[[str], None] = lambda crash: None
        """Is called in the background with each crash that nothing excuses."""

    def begin(self) -> None:
        """Start watching, once the cluster is healthy."""
        self._thread.start()

    def end(self) -> None:
        """Stop watching, before the system is stopped."""
        self._ended.set()
        if self._thread.is_alive():
            self._thread.join()

    def _run(self) -> None:
        system = self._stage.system
        checkers = log_checkers(system)
        nodes = [
            _Node(node, part, checkers, self._local_copies.get(node))
            for part in parts_of(system)
            for node in part.nodes
        ]
        while nodes and not self._ended.wait(_EVERY_S):
            for node in [*nodes]:
                # The node may be frozen, or the ledger half written. The next look catches up.
                with suppress(LabrysError, OSError):
                    if not self._ended.is_set() and self._is_done_with(node, checkers):
                        nodes.remove(node)

    def _is_done_with(self, node: _Node, checkers: Sequence[LogPatterns]) -> bool:
        """Look at a node once, and return whether there is no point in looking again."""
        if Excuses(self._faults(), node.name).are_pending():
            return False
        # The lines of a crash are judged one look later, when its end has been recorded too.
        had_news, has_news = node.has_news, node.read()
        node.has_news = had_news or has_news
        if any(len(log.lines) > _LINES_MAX for log in node.logs.values()):
            return True
        if not had_news or Excuses(faults := self._faults(), node.name).are_pending():
            return False
        node.has_news = has_news
        finding = next(self._crashes(node, checkers, faults), None)
        if finding is not None:
            self._say(crash := masking.masked(_in_words(finding)))
            self.on_crash(crash)
        return finding is not None

    def _faults(self) -> Sequence[FaultEvent]:
        size = self._directory.ledger.stat().st_size
        if size != self._ledger[0]:
            events = read_ledger(self._directory.ledger)
            # The line numbers of an excerpt cannot be compared with the lengths of whole logs.
            self._ledger = size, [msgspec.structs.replace(one, log_lines={}) for one in events]
        return self._ledger[1]

    def _crashes(
        self, node: _Node, checkers: Sequence[LogPatterns], faults: Sequence[FaultEvent]
    ) -> Iterator[Finding]:
        files = {file: log.lines for file, log in node.logs.items()}
        output, part = files.pop(_OUTPUT, []), node.part
        ends = [read_end(line) for line in output if line.startswith(ENDED)]
        # Only the whole history shows whether a role that it needs was back by then.
        may_lack_role = len(parts_of(self._stage.system)) > 1 and any(
            end.life != 1 and (end.age_ms or 0) <= STARTS_WITHIN_MS for end in ends
        )
        if may_lack_role or STARTED not in output:
            return
        evidence = Evidence(
            faults,
            logs={node.name: output},
            started_at=self._stage.started_at,
            log_files={node.name: files},
        )
        may_be_leaving = part.harmless_exit_codes or part.harmless_exit_logs
        for checker in checkers:
            for finding in checker.check(History([]), evidence).findings:
                has_ended = "ended_ns" in finding.data
                if has_ended or finding.kind == kinds.ASSERTION or not may_be_leaving:
                    yield finding


def _in_words(finding: Finding) -> str:
    """Describe a crash. Its line number is left out, because it refers to the excerpt."""
    data = finding.data
    when = f" at {data['ended_ns'] / 1e9:.2f} s" if "ended_ns" in data else ""
    what = "failed an assertion" if finding.kind == kinds.ASSERTION else "crashed"
    return f"{data['node']} {what}{when}: {data.get('abort_reason') or data['text']}"
