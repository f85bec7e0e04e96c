"""The frames of a stack in a log, and which of them is the program's own line."""

import re
from collections.abc import Sequence
from enum import IntEnum
from typing import Final, NamedTuple

GO_FILE: Final = re.compile(r"\s+(\S+\.(?:go|s)):(\d+)")
"""The second line of a frame; the first has the function."""

_PYTHON: Final = re.compile(r'File "(.+)", line (\d+)(?:,? in (\S+))?')
_PYTHON_LIBRARY: Final = re.compile(r"/(site|dist)-packages/|/bin/[^/.]+$")
"""The latter are the scripts that pip makes to start a package."""
_PYTHON_ITSELF: Final = re.compile(
    r"(/lib(64)?/|^)(python|pypy)\d[\d.t]*/|^<frozen |/control/sim/(own|programs)/guest/"
)
"""The last pattern matches the modules that replace the standard library in the simulation."""

_GO_PANIC: Final = "runtime/panic.go"
_GO_STANDARD: Final = (
    r"(archive|bufio|bytes|cmp|compress|container|context|crypto|database|debug|embed|encoding"
    r"|errors|expvar|flag|fmt|go|hash|html|image|index|internal|io|iter|log|maps|math|mime|net|os"
    r"|path|plugin|reflect|regexp|runtime|slices|sort|strconv|strings|sync|syscall|testing|text"
    r"|time|unicode|unique|weak)"
)
_GO_FUNCTION_ITSELF: Final = re.compile(rf"{_GO_STANDARD}(/[\w/]+)?\.[^/]*$|panic$")
_GO_FILE_ITSELF: Final = re.compile(rf"(^|/src/){_GO_STANDARD}/")
_GO_LIBRARY: Final = re.compile(r"/pkg/mod/|/vendor/|@v\d")

_RUST_ITSELF: Final = re.compile(r"^/rustc/|^/rust/deps/|(^|/)library/(core|std|alloc)/src/")
_RUST_LIBRARY: Final = re.compile(r"/registry/src/|/git/checkouts/")

_NATIVE: Final = re.compile(r"\s*#\d+ +(?:0x[0-9a-f]+ +in +)?(\S+).* (\S+?\.\w+:\d+)(?::\d+)?( |$)")
_NATIVE_ITSELF: Final = re.compile(
    r"libsanitizer/|compiler-rt/|^/usr/(include|lib)/|libstdc\+\+|(^|/)glibc"
    r"|^(\.\.?/)*(sysdeps|csu|nptl|stdlib|assert|malloc|string|libio|stdio-common)/"
)


class Owner(IntEnum):
    """Whose line a frame is; the lower, the more it tells about a bug."""

    PROGRAM = 0
    LIBRARY = 1
    LANGUAGE = 2
    """Of the standard library or the runtime."""


class Frame(NamedTuple):
    """One call in a stack."""

    place: str
    """FILE:LINE."""
    owner: Owner
    function: str = ""
    source: str = ""
    """The text of the line."""

    def in_words(self) -> str:
        """Return all that is known of it, in a line."""
        function = f" in {self.function}" if self.function else ""
        return f"{self.place}{function}{f': {self.source}' if self.source else ''}"


def chosen(frames: Sequence[Frame]) -> Frame | None:
    """Return the innermost frame of the program, or else of a library; they begin innermost."""
    return min(frames, key=lambda frame: frame.owner, default=None)


def of_python(line: str) -> Frame | None:
    """Return the frame in a line of a traceback or of `faulthandler`, if it has one."""
    found = _PYTHON.search(line)
    if found is None:
        return None
    file = found[1]
    owner = _owner(file, _PYTHON_LIBRARY, _PYTHON_ITSELF)
    return Frame(f"{file}:{found[2]}", owner, found[3] or "")


def of_rust(place: str, function: str = "") -> Frame:
    """Return the frame at FILE:LINE."""
    return Frame(place.removeprefix("./"), _owner(place, _RUST_LIBRARY, _RUST_ITSELF), function)


def of_native(line: str) -> Frame | None:
    """Return the frame in a line as sanitizers and debuggers print it, if it names a file."""
    found = _NATIVE.match(line)
    if found is None:
        return None
    function, place = found[1].partition("(")[0], found[2]
    is_of_libc = _NATIVE_ITSELF.search(place) or function.startswith("__")
    return Frame(place, Owner.LANGUAGE if is_of_libc else Owner.PROGRAM, function)


def of_go(calls: Sequence[tuple[str, str, str]]) -> Frame | None:
    """Choose among the calls of a goroutine: function, file and line of each."""
    root = None
    for position, (_, file, _) in reversed([*enumerate(calls)]):
        if file.endswith(_GO_PANIC):  # the calls above the panic are those that handle it
            root, calls = file.removesuffix(_GO_PANIC) or "runtime/", calls[position + 1 :]
            break
    frames = []
    for call, file, line in calls:
        function = re.sub(r"\([^()]*\)$", "", call.strip())
        is_go = _is_of_go(file, function) or (root is not None and file.startswith(root))
        owner = Owner.LIBRARY if _GO_LIBRARY.search(file) else Owner.PROGRAM
        frames.append(Frame(f"{file}:{line}", Owner.LANGUAGE if is_go else owner, function))
    return chosen(frames)


def owner_of(file: str, function: str) -> Owner:
    """Return whose a call is in any language; `file` is empty if only the function is known."""
    if _is_of_go(file, function):
        return Owner.LANGUAGE
    if any(each.search(file) for each in (_PYTHON_LIBRARY, _GO_LIBRARY, _RUST_LIBRARY)):
        return Owner.LIBRARY
    of_language = (_PYTHON_ITSELF, _RUST_ITSELF, _NATIVE_ITSELF)
    return (
        Owner.PROGRAM
        if file and not any(each.search(file) for each in of_language)
        else Owner.LANGUAGE
    )


def _is_of_go(file: str, function: str) -> bool:
    """Either alone may be the program's: a module `index`, or a folder /src/database."""
    return bool(_GO_FUNCTION_ITSELF.match(function) and _GO_FILE_ITSELF.search(file))


def _owner(file: str, library: re.Pattern[str], language: re.Pattern[str]) -> Owner:
    if library.search(file):
        return Owner.LIBRARY
    return Owner.LANGUAGE if language.search(file) else Owner.PROGRAM
