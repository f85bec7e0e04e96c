"""Writes requests and commands as lines for a POSIX shell, in which all data is quoted."""

import re
import shlex
from collections.abc import Iterable, Iterator, Mapping
from typing import Final

from labrys.control.report.bug_report.machines import Namespaces
from labrys.control.report.bug_report.markup import fenced
from labrys.control.store.files.transcript import Node, Request

_ADDRESS: Final = re.compile(r"(?:(?<![\w.])|(?<=%[0-9A-Fa-f]{2}))\d+\.\d+\.\d+\.\d+(?!\w|\.\w)")
_HEADER_NAME: Final = re.compile(r"[\w!#$%&'*+.^`|~-]+", re.ASCII)
_PYTHON: Final = re.compile(r"/\S*/bin/python[\d.]*")


class Shell:
    """Replaces the addresses and folders of the test, which mean nothing to the reader."""

    def __init__(self, nodes: Mapping[str, Node], machines: Namespaces | None = None) -> None:
        self.machines = machines
        self._nodes = nodes
        addresses = dict.fromkeys(node.address for node in nodes.values() if node.address)
        self.addresses = {old: f"127.0.0.{number}" for number, old in enumerate(addresses, 1)}
        for name, new in machines.addresses.items() if machines else ():
            if name in nodes:
                self.addresses[nodes[name].address] = new

    def with_addresses(self, text: str) -> str:
        """Replace the addresses of the nodes."""
        return _ADDRESS.sub(lambda found: self.addresses.get(found[0], found[0]), text)

    def command(self, node: str, words: Iterable[str]) -> str:
        """Return a command that is to be run in the folder of its node."""
        home = self._nodes.get(node, Node()).home.rstrip("/")

        def quoted(word: str) -> str:
            word = self.with_addresses(word)
            word = "python3" if _PYTHON.fullmatch(word) else word
            parts = re.split(rf"(?<![\w./]){re.escape(home)}(?![\w.-])", word) if home else [word]
            return '"$PWD"'.join(part and shlex.quote(part) for part in parts) or "''"

        return " ".join(map(quoted, words))

    def on_node(self, node: str, words: Iterable[str]) -> str:
        """Return a command that also needs the network of its node."""
        return self.command(
            node, (*(self.machines.launcher(node) if self.machines else ()), *words)
        )

    def curl(self, request: Request) -> str:
        """Return a line that sends the same method, target, headers and body."""
        url = f"http://{self.addresses.get(request.host, '127.0.0.1')}:{request.port}"
        url += "/" + self.with_addresses(request.target).removeprefix("/")
        body = self.with_addresses(request.body).encode("latin-1", errors="replace")
        words = ["curl", "-i"]
        if request.method == "HEAD":
            words.append("--head")
        elif request.method != "GET" or body:
            words += ["-X", request.method]
        words += ["--globoff"] * bool(re.search(r"[\[\]{}]", url))
        words += [*["--path-as-is"] * ("/." in url), url]
        if request.login:
            words += ["--user", request.login]
        for name, value in request.headers:
            if _HEADER_NAME.fullmatch(name):  # After an @, curl would read a file.
                words += ["-H", f"{name}: {self.with_addresses(value)}" if value else f"{name};"]
        if not body:
            has_length = request.method in ("POST", "PUT", "PATCH")
            return shlex.join([*words, *["-H", "Content-Length: 0"] * has_length])
        if all(name.lower() != "content-type" for name, _ in request.headers):
            words += ["-H", "Content-Type:"]  # Otherwise curl calls the body a form.
        if (text := body.decode(errors="surrogateescape")).isprintable():
            return shlex.join([*words, "--data-raw", text])
        return f"printf '{_for_printf(body)}' | {shlex.join([*words, '--data-binary', '@-'])}"

    def blocks(
        self, requests: list[Request], *, in_background: bool = False, waits: bool = False
    ) -> Iterator[str]:
        """Yield the requests of one step with their responses, as Markdown.

        A step that `waits` begins when the requests in the background have ended.
        """
        if http := [each for each in requests if each.method]:
            lines = "\n".join(map(self.curl, http))
            if in_background:
                lines = f"{lines} &" if len(http) == 1 else f"(\n{lines}\n) &"
            yield fenced("wait\n" * waits + lines, "sh")
            if any(each.is_cut for each in http):
                yield "The body of this request was not recorded completely."
            if any(each.response for each in http):
                responses = "\n".join(each.response or "(no response)" for each in http)
                yield fenced(self.with_addresses(responses))
        if others := [each for each in requests if not each.method]:
            pairs = (f"> {each.body}\n< {each.response or '(no response)'}" for each in others)
            yield fenced(self.with_addresses("\n".join(pairs)))


def _for_printf(data: bytes) -> str:
    def escaped(found: re.Match[bytes]) -> bytes:
        return {b"\n": rb"\n", b"\r": rb"\r"}.get(found[0], b"\\%03o" % found[0][0])

    return re.sub(rb"[^ -~]|['%\\]|\A-", escaped, data).decode()
