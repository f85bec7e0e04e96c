"""The outcome of an operation, from all fields of its record that tell one.

An error or a timeout leaves the outcome unknown, unless the record says for certain that nothing
happened. What can be read in two ways that lead to two verdicts is refused.
"""

import functools
import re
from collections.abc import Sequence
from enum import Enum, auto
from typing import Final, NamedTuple

from labrys.checkers.formats.records.layout import IGNORE, Layout, Unclear, field_is, word_is
from labrys.checkers.formats.records.names import READS, plain
from labrys.checkers.op import OpType


class Signal(NamedTuple):
    """A field that tells an outcome: its role, its name and its value as a word."""

    role: str
    path: str
    word: str

    def __str__(self) -> str:
        return f"{self.path!r} is {self.word[:60]}"


class RecordedOutcome(NamedTuple):
    """How an operation ended."""

    type: OpType
    is_absent: bool = False
    """Whether it is a read that found nothing."""
    confirmed_by: frozenset[str] = frozenset()
    """The fields that say that it was answered."""


class UnknownWord(ValueError):
    """An outcome that is none of the known ones."""

    def __init__(self, signal: Signal) -> None:
        super().__init__(
            f"{signal}, which is not a known outcome: use --outcome to map it to ok, fail (it "
            "certainly had no effect), info (it may have had one) or absent (a read found nothing)"
        )
        self.signal = signal


class UnclearNo(ValueError):
    """A `false` or `failed` that can mean several things."""

    def __init__(self, message: str, signal: Signal, word: str) -> None:
        super().__init__(message)
        self.signal = signal
        self.word = word
        """How `--outcome` calls it."""


class _Says(Enum):
    NOTHING = auto()
    ENDED = auto()
    """There was an answer, which may be an error."""
    OK = auto()
    FAIL = auto()
    CERTAINLY_FAIL = auto()
    """By the user's word."""
    INFO = auto()
    ERROR = auto()
    """Something went wrong, of which another field may know more."""
    NO = auto()
    """It did not succeed, which can mean many things."""
    ABSENT = auto()
    MISMATCH = auto()
    # Flags that are also false because nothing set them:
    FOUND = auto()
    NOT_FOUND = auto()
    NOT_SWAPPED = auto()


_WORDS: Final = {
    word: says
    for says, words in {
        _Says.OK: "ok okay true success succeeded successful committed applied acked ack "
        "acknowledged found swapped stored 200 201 204",
        _Says.ENDED: "return returned ret response complete completed completion done end finish",
        _Says.FAIL: "fail aborted abort rejected refused notapplied rolledback",
        _Says.INFO: "info unknown timeout timedout indeterminate indefinite uncertain ambiguous "
        "lost indoubt "
        "maybe pending incomplete crashed crash gaveup deadline deadlineexceeded 408 504",
        _Says.ERROR: "error err exception unavailable canceled cancelled 500 502 503",
        _Says.NO: "false failed failure",
        _Says.ABSENT: "notfound nokey keynotfound nosuchkey keydoesnotexist missing absent empty "
        "redisnil 404",
        _Says.MISMATCH: "mismatch casmismatch casfailed casfail comparefailed preconditionfailed "
        "notswapped conflict 409 412",
    }.items()
    for word in words.split()
}
_INVOCATIONS: Final = frozenset({"invoke", "invoked", "invocation", "call", "start", "request"})
_MEANINGS: Final = {
    "ok": _Says.OK,
    "fail": _Says.CERTAINLY_FAIL,
    "info": _Says.INFO,
    "absent": _Says.ABSENT,
    "return": _Says.ENDED,
}
_FLAGS: Final = {
    "ok": (_Says.OK, _Says.NO),
    "swapped": (_Says.OK, _Says.NOT_SWAPPED),
    "found": (_Says.FOUND, _Says.NOT_FOUND),
    "missing": (_Says.NOT_FOUND, _Says.NOTHING),
    "completed": (_Says.ENDED, _Says.INFO),
    "unknown": (_Says.INFO, _Says.NOTHING),
    "failed": (_Says.NO, _Says.NOTHING),
    "aborted": (_Says.FAIL, _Says.NOTHING),
}
"""What a field of each role says when it is true, and when it is false."""
_TRUE: Final = ("true", "1", "yes", "y", "t")
_FALSE: Final = ("false", "0", "no", "n", "f", "null", '""')
_NO_ERROR: Final = ("null", '""', "[]", "false", "0", "none", "nil", "<nil>", "ok", "success")
_NO_ANSWER: Final = re.compile(r"time[ds]?[ _-]?out|deadline|indeterminate", re.IGNORECASE)
_REFUSABLE: Final = frozenset(
    {"cas", "acquire", "release", "add", "remove", "enqueue", "push", "transfer", "book"}
)
"""Functions for which false is an answer of the object: it was not done."""


def is_invocation(word: str, layout: Layout) -> bool:
    """Whether an event of this type begins an operation."""
    return (layout.meaning(None, word) or plain(word).removesuffix("event")) in _INVOCATIONS


def is_return(word: str, layout: Layout) -> bool:
    """Whether an event of this type ends an operation, and does not say how."""
    return _by_word(word, None, layout) is _Says.ENDED


def is_outcome(word: str, f: str | None, layout: Layout) -> bool:
    """Whether a word is a known outcome."""
    return _by_word(word, f, layout) is not None


def is_success(word: str) -> bool:
    """Whether a word is a usual one for `ok`."""
    return _usual(word) is _Says.OK


@functools.lru_cache(maxsize=1024)
def is_alarming(word: str) -> bool:
    """Whether a word says that an operation was not done, whatever field it is in."""
    is_bad = len(word) < 32 and _usual(word) in (_Says.FAIL, _Says.INFO, _Says.ERROR, _Says.NO)
    is_vague = word.lower() in ("info", "false", "crash") or word.isdecimal()
    return (is_bad and not is_vague) or _NO_ANSWER.search(word) is not None


def is_harmless_error(word: str, *, is_remark: bool = False) -> bool:
    """Whether an operation can be ok with this error. A remark can be anything but a timeout."""
    if is_remark:
        return not _NO_ANSWER.search(word)
    return word.lower() in _NO_ERROR or _usual(word) is _Says.ABSENT


def outcome_of(f: str, signals: Sequence[Signal], layout: Layout) -> RecordedOutcome:
    """Return how an operation ended. Raises `Unclear`, `UnclearNo` and `UnknownWord`."""
    signals = [  # in a field that the user has named, to be empty is to be left out
        one._replace(word="null") if one.word == '""' and one[:2] in layout.fields else one
        for one in signals
    ]
    meanings = [(_says(signal, f, layout), signal) for signal in signals]
    by = {says: signal for says, signal in reversed(meanings) if says is not None}
    is_typed_bad = any(one.role == "type" and one.word in ("fail", "info") for one in signals)
    for says, signal in meanings:
        if says is None and not is_typed_bad:  # there it only tells why
            raise UnknownWord(signal)
    _assert_agree(f, by)
    kind, is_absent = _decided(f, by, layout)
    confirming = (_Says.OK, _Says.ENDED, _Says.ABSENT, _Says.NO)
    confirmed = (one.path for says, one in meanings if says in confirming and one.role != "error")
    return RecordedOutcome(kind, is_absent, frozenset(confirmed))


def _assert_agree(f: str, by: dict[_Says, Signal]) -> None:
    fails = () if f == "cas" else (_Says.FAIL, _Says.CERTAINLY_FAIL)  # answered, and not swapped
    bad = next((by[says] for says in (_Says.INFO, _Says.ERROR, *fails) if says in by), None)
    if bad is not None and (good := by.get(_Says.OK)):
        raise Unclear(
            f"{good}, but {bad}: use --outcome if the first field only means that the call "
            f"returned, or ignore the second field with {field_is(IGNORE, bad.path).flags()}",
            word_is(good.word, "return"),
        )
    fail, info = by.get(_Says.FAIL), by.get(_Says.INFO)
    if fail is None or info is None or f in ("read", "get"):
        return
    if (fail.role, info.role) != ("type", "error"):  # Jepsen's tests know their timeouts
        is_flag = fail.role in _FLAGS
        raise Unclear(
            f"{fail}, but {info}: specify whether the operation certainly had no effect (fail) or "
            "may have had one (info)",
            field_is(IGNORE, fail.path) if is_flag else word_is(fail.word, "info"),
        )


def _decided(f: str, by: dict[_Says, Signal], layout: Layout) -> tuple[OpType, bool]:
    """Return the type of the completion, and whether a read found nothing."""
    if _Says.FAIL in by or _Says.CERTAINLY_FAIL in by:
        return OpType.FAIL, False
    if _Says.INFO in by:
        return OpType.INFO, False
    if _Says.MISMATCH in by:
        return OpType.FAIL, False
    if _Says.ABSENT in by:
        return _without_key(f)
    if _Says.ERROR in by:
        return OpType.INFO, False
    if _Says.NOT_SWAPPED in by:
        return OpType.FAIL, False
    if _Says.NO in by and (meant := _meant_by_no(f, by, layout)) != "ok":
        return _without_key(f) if meant == "absent" else (OpType(meant), False)
    if _Says.NOT_FOUND in by and (f in READS or (f == "cas" and _Says.OK not in by)):
        return _without_key(f)
    return OpType.OK, False


def _without_key(f: str) -> tuple[OpType, bool]:
    """Return the outcome of an operation that was answered with: there is no such key."""
    return OpType.OK if f in READS or f == "delete" else OpType.FAIL, f in READS


def _meant_by_no(f: str, by: dict[_Says, Signal], layout: Layout) -> str:
    no = by[_Says.NO]
    word = "false" if no.role == "ok" else "failed" if no.role == "failed" else no.word
    if (meant := layout.meaning(f, word)) in ("ok", "fail", "info", "absent"):
        return meant
    if word == "false" and f in _REFUSABLE:
        return "fail"
    if f in READS and _Says.FOUND in by:
        return "ok"
    if f in ("read", "get") and word != "false":
        return "info"
    if f in READS:
        choices = "found nothing (absent), got no answer (info), or does not use the field (ok)"
    else:
        choices = "had no effect (fail), may have had one (info), or does not use the field (ok)"
    raise UnclearNo(f"{no}: specify whether this {f} {choices}", no, word)


def _says(signal: Signal, f: str, layout: Layout) -> _Says | None:
    role, _, word = signal
    if role == "swapped" and f != "cas":
        return _Says.NOTHING
    if role in _FLAGS and word.lower() in (*_TRUE, *_FALSE):
        says = _FLAGS[role][word.lower() in _FALSE]
        return _Says.ENDED if says is _Says.OK and layout.meaning(f, word) == "return" else says
    if role == "unknown" and re.fullmatch(r"[\d.]+[a-z]{0,2}", word):
        return _Says.NOTHING  # how long it would have waited
    if role in ("error", "failed"):
        return _by_error(word, f, layout)
    if word == '""':
        return _Says.NOTHING
    if word == "false" and role != "type":
        return _Says.NO  # which the user may have explained, but an error says more
    anything = layout.meaning(f, "*")
    return _by_word(word, f, layout) or _MEANINGS.get(anything or "")


def _by_error(word: str, f: str, layout: Layout) -> _Says:
    if word.lower() in _NO_ERROR:
        return _Says.NOTHING
    if meant := layout.meaning(f, word):
        return _Says.NOTHING if meant == "ok" else _MEANINGS.get(meant, _Says.ERROR)
    if _NO_ANSWER.search(word):
        return _Says.INFO
    says = _usual(word) or _usual(word.rpartition(": ")[2].replace("nil", ""))
    is_answer = says is _Says.ABSENT or (says is _Says.MISMATCH and f == "cas")
    return says if says is not None and is_answer else _Says.ERROR


def _by_word(word: str, f: str | None, layout: Layout) -> _Says | None:
    meant = layout.meaning(f, word)
    return _usual(word) if meant is None else _MEANINGS.get(meant)


def _usual(word: str) -> _Says | None:
    if word[:1] in "-[{":
        return None
    name = plain(word).removesuffix("event")
    return _WORDS.get(name) or _WORDS.get(re.sub("^(?:err|status|outcome)", "", name))
