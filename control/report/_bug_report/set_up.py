"""The versions that were tested, and the commands that start them."""

import re
from collections.abc import Iterator, Mapping
from itertools import groupby, islice
from pathlib import PurePath
from typing import Final

from labrys.checkers.run._logs.marks import without_time
from labrys.checkers.text import counted
from labrys.control._secrets.masking import masked
from labrys.control._secrets.requests import Secrets
from labrys.control.environments._backends.table import backend_of
from labrys.control.node_names import by_role
from labrys.control.report._bug_report.case import Case
from labrys.control.report._bug_report.markup import code, fenced, names
from labrys.control.report._bug_report.shell import Shell
from labrys.control.report.labels import cut
from labrys.control.spec._project.tested import read_tested
from labrys.control.store._files.transcript import Action, Request
from labrys.control.store.run_directory import RunDirectory
from labrys.control.store.run_files import RunFiles

_LISTED_MAX: Final = 6
_SOURCE_CHARS_MAX: Final = 3_000
_WRAPPERS: Final = ("sh", "dash", "bash", "env")
_FIRST_LINES: Final = 100
_VERSION: Final = re.compile(
    r"(?i)(\bversion\W{1,3}|\b(?:starting \w+|server) |\bv)\d+\.\d+(\.\d+)?(?![.:]?\d)"
)
_IMPORT: Final = re.compile(r"^\s*(?:from|import) (\w+)", re.MULTILINE)
_SETTINGS: Final = {
    "system_options": "Settings of the system",
    "workload_options": "Settings of the clients",
    "bug": "Deliberate bug",
    "preload": "Keys written before the first step",
}


def versions(
    run: RunFiles, case: Case, sources: Mapping[str, str], secrets: Secrets
) -> Iterator[str]:
    """Yield a line for everything that identifies the tested programs."""
    logs = RunDirectory(run.path).node_logs()
    for node, *_ in by_role([*logs]).values():
        lines = (cut(masked(without_time(line))) for line in islice(logs[node], _FIRST_LINES))
        for line in islice(dict.fromkeys(filter(_VERSION.search, lines)), 2):
            yield f"{names([node])} logged {code(line)}"
    servers = {each.server for its in case.transcript.requests.values() for each in its}
    yield from (f"`Server` header: {code(server)}" for server in sorted(servers - {""}))
    if tested := read_tested(run.path):
        if tested.commit:
            changes = ", with uncommitted changes" if tested.dirty else ""
            yield f"Commit of the project that has the test: {code(tested.commit)}{changes}"
        yield from (f"Image {code(name)}: {code(its)}" for name, its in tested.images.items())
        for path, checksum in islice(tested.programs.items(), _LISTED_MAX):
            if (name := PurePath(path).name) not in _WRAPPERS:
                yield f"{code(name)}, whose SHA-256 begins with {code(checksum)}"
    imported = {name for text in sources.values() for name in _IMPORT.findall(text)}
    wanted = {"Python", "C library", "labrys", *imported}
    if used := [code(f"{n} {its}") for n, its in run.results.versions.items() if n in wanted]:
        yield f"On the testing machine: {', '.join(used)}"
    for field, title in _SETTINGS.items():
        if value := run.spec.get(field):
            pairs = value.items() if isinstance(value, dict) else ()
            settings = map(code, secrets.command([f"{name}={its}" for name, its in pairs]))
            yield f"{title}: {', '.join(settings) or code(value)}"


def set_up(
    run: RunFiles, case: Case, sources: Mapping[str, str], secrets: Secrets
) -> Iterator[str]:
    """Yield the instructions for starting the system, as Markdown."""
    transcript, shell = case.transcript, Shell(case.transcript.nodes)
    if not backend_of(run.results.environment).has_network:
        yield (
            f"The test had these nodes: {names(case.nodes)}. They exchange messages in Maelstrom's "
            "protocol, on their standard input and output."
        )
    elif case.nodes:
        yield " ".join(_nodes(case, shell))
    if compose := run.spec.get("compose"):
        files = compose if isinstance(compose, list) else [compose]
        flags = [word for file in files for word in ("-f", PurePath(str(file)).name)]
        yield "Start the services, and publish the ports that the steps use:"
        yield fenced(shell.command("", ["docker", "compose", *flags, "up"]), "sh")
    elif run.spec.get("attach"):
        yield "The test used containers that were already running."
    elif not transcript.actions:
        yield "The start commands were not recorded."
    actions = sorted(transcript.actions, key=lambda each: each.node)
    started_ns = {each.node: each.at_ns for each in actions if each.kind in ("start", "image")}

    def due_ns(step: Action | Request) -> int:
        """Nodes are installed side by side, but a reader installs each just before its start."""
        return max(step.at_ns, started_ns.get(getattr(step, "node", ""), 0))

    unshown = {PurePath(name).name: text for name, text in sources.items()}
    steps: list[Action | Request] = [*actions, *transcript.set_up_requests]
    for node, group in groupby(sorted(steps, key=due_ns), lambda each: getattr(each, "node", "")):
        own = [*group]
        if on_node := [each for each in own if isinstance(each, Action)]:
            yield from _files(node, on_node, unshown, shell, secrets)
            yield from _commands(node, on_node, case)
        requests = (each for each in own if isinstance(each, Request))
        for (host, port), alike in groupby(requests, lambda each: (each.host, each.port)):
            yield f"When {shell.loopback.get(host, '127.0.0.1')}:{port} is ready, send it this:"
            yield from shell.blocks([*alike])


def _nodes(case: Case, shell: Shell) -> Iterator[str]:
    known = {name: shell.loopback.get(it.address) for name, it in case.transcript.nodes.items()}
    listed = (names([it]) + (f" at {known[it]}" if known.get(it) else "") for it in case.nodes)
    yield f"The test had {counted(len(case.nodes), 'node')}: {', '.join(listed)}."
    if len(shell.loopback) > 1:
        yield "These addresses stand for separate machines; replace them if ports collide."
    if any(each.kind == "start" for each in case.transcript.actions):
        yield "Give each node its own terminal and an empty folder, and adapt the programs' paths."


def _files(
    node: str, actions: list[Action], unshown: dict[str, str], shell: Shell, secrets: Secrets
) -> Iterator[str]:
    """Name the uploaded files, and show the short ones. Each source is shown only once."""
    paths = (word for each in actions if each.kind == "upload" for word in each.words)
    files = [*dict.fromkeys("".join(path.partition("/")[:2]) for path in paths)]
    if files:
        listed = [*map(code, files[:_LISTED_MAX]), *["and more"] * (len(files) > _LISTED_MAX)]
        yield f"{names([node])} needs these files in its folder: {', '.join(listed)}."
    texts = {
        each.words[0]: each.words[1] for each in actions if each.kind == "file" and each.words[1:]
    }
    for name in files:
        if 0 < len(source := unshown.pop(name, "")) <= _SOURCE_CHARS_MAX:
            texts[name] = secrets.source(source)
    for name, text in texts.items():
        yield f"This is {code(name)}:"
        yield fenced(
            shell.with_loopback(text).strip("\n"), "python" if name.endswith(".py") else "text"
        )


def _commands(node: str, actions: list[Action], case: Case) -> Iterator[str]:
    shell, place = Shell(case.transcript.nodes), case.transcript.nodes.get(node)
    commands: list[tuple[str, ...]] = []
    for each in actions:
        if each.kind == "script":
            commands.append(("sh", "-c", *each.words))
        elif each.kind == "image":
            commands.append(("docker", "run", *each.words))
        elif each.kind == "start":
            commands += [("mkdir", "-p", place.data_dir)] if place and place.data_dir else []
            commands.append(each.words)
    if commands:
        yield f"On {names([node])}, run:"
        yield fenced("\n".join(shell.command(node, words) for words in commands), "sh")
