"""The requests and responses that a run has kept of the operations behind its findings."""

from contextlib import suppress
from pathlib import Path

from labrys.control.errors import UsageError
from labrys.control.store.files.transcript import TRANSCRIPT, Request, Transcript, read_optional


def exchanges_of(run_dir: Path) -> dict[int, tuple[str, str]]:
    """Return the request and the response as text, by the index of an operation's invocation.

    Several requests of one operation are on lines of their own, and so are their responses.
    """
    transcript = None
    with suppress(UsageError):  # The bug report, which needs the file, says what is wrong with it.
        transcript = read_optional(run_dir / TRANSCRIPT, Transcript)
    return {
        call: ("\n".join(map(_as_text, its)), "\n".join(each.response for each in its))
        for call, its in (transcript.requests if transcript else {}).items()
        if its
    }


def _as_text(request: Request) -> str:
    if not request.method:
        return request.body
    body = request.body.encode("latin-1", errors="replace").decode(errors="replace")
    return f"{request.method} {request.target} {body}".rstrip()
