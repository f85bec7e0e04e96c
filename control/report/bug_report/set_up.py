"""The commands that install and start the system."""

from collections.abc import Iterator, Mapping
from itertools import groupby
from pathlib import PurePath
from typing import Final

from labrys.checkers.text import counted
from labrys.control.base.secrets.requests import Secrets
from labrys.control.environments.backends import backend_of
from labrys.control.report.bug_report.case import Case
from labrys.control.report.bug_report.markup import code, fenced, names
from labrys.control.report.bug_report.shell import Shell
from labrys.control.store.files.transcript import Action, Request
from labrys.control.store.run_files import RunFiles

_LISTED_MAX: Final = 6
_SOURCE_CHARS_MAX: Final = 3_000


def set_up(
    run: RunFiles, case: Case, sources: Mapping[str, str], secrets: Secrets, shell: Shell
) -> Iterator[str]:
    """Yield the instructions for starting the system, as Markdown."""
    transcript = case.transcript
    if not backend_of(run.results.environment).has_network:
        yield (
            f"The test had these nodes: {names(case.nodes)}. They exchange messages in Maelstrom's "
            "protocol, on their standard input and output."
        )
    elif case.nodes:
        yield " ".join(_nodes(case, shell))
    if shell.machines:
        yield from shell.machines.preparation()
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
            yield from _commands(node, on_node, case, shell)
        requests = (each for each in own if isinstance(each, Request))
        for (host, port), alike in groupby(requests, lambda each: (each.host, each.port)):
            yield f"When {shell.addresses.get(host, '127.0.0.1')}:{port} is ready, send it this:"
            yield from shell.blocks([*alike])


def _nodes(case: Case, shell: Shell) -> Iterator[str]:
    known = {name: shell.addresses.get(it.address) for name, it in case.transcript.nodes.items()}
    apart = shell.machines.addresses if shell.machines else {}
    known |= apart
    listed = (names([it]) + (f" at {known[it]}" if known.get(it) else "") for it in case.nodes)
    yield f"The test had {counted(len(case.nodes), 'node')}: {', '.join(listed)}."
    if len(shell.addresses) > 1 and not apart:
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
            shell.with_addresses(text).strip("\n"), "python" if name.endswith(".py") else "text"
        )


def _commands(node: str, actions: list[Action], case: Case, shell: Shell) -> Iterator[str]:
    place = case.transcript.nodes.get(node)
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
        yield fenced("\n".join(shell.on_node(node, words) for words in commands), "sh")
