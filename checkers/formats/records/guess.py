"""The flags that would probably make a file readable. They are shown, and never applied."""

from collections import Counter
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, Final

from labrys.checkers.formats.records import names
from labrys.checkers.formats.records.layout import (
    IGNORE,
    USUAL,
    Layout,
    Unclear,
    field_is,
    word_is,
    word_of,
)
from labrys.checkers.formats.records.outcome import (
    Signal,
    UnclearNo,
    is_invocation,
    is_outcome,
    is_success,
    outcome_of,
)

if TYPE_CHECKING:
    from labrys.checkers.formats.records.records import Record

_LOOKED_AT: Final = 1_000
_SPANS: Final = ("latency", "duration", "elapsed", "took", "dur")


def about_function(record: "Record", records: Sequence["Record"]) -> Unclear:
    """Return the error for an operation whose function is missing, or is a code."""
    fields, plan, _ = record
    if plan.code is not None:
        return Unclear(
            f"{plan.paths['f']!r} is {word_of(plan.code)[:40]}: use --op to specify which "
            "function each code stands for in the program that wrote the file",
            Layout(ops=tuple(sorted(_functions(records[:_LOOKED_AT]).items()))),
        )
    known = [path for path in plan.texts if names.is_function(fields[path])]
    inner = [path.rpartition(".")[0] for path in known if "." in path]
    found = field_is("input", inner[0]) if inner else _first("f", known or plan.texts)
    return Unclear(f"missing required field `f` or `op`: {_listed(record)}", found)


def about_shape(record: "Record") -> Unclear:
    """Return the error for a record that is neither an event nor a whole operation."""
    fields, plan, _ = record
    paths = (*plan.texts, *(path for _, path in plan.signals))
    types = [path for path in paths if is_invocation(word_of(fields.get(path)), USUAL)]
    if type(plan.code) is str and is_invocation(plan.code, USUAL):
        types.append(plan.paths["f"])
    found = _first("type", types)
    if not found:
        known = plan.paths.get("call") or plan.paths.get("time")
        times = [path for path in _numbers(record) if not _is_span(path)]
        times.sort(key=lambda path: fields[path])
        if "return" in plan.roles:
            found = _first("call", times[::-1])
        elif known is not None:
            found = about_return(record) and field_is("call", known) + about_return(record)
        elif len(times) > 1:
            found = field_is("call", times[-2]) + field_is("return", times[-1])
    return Unclear(
        "not a history event (it has no type) or a complete operation (it has no call and return "
        f"times): {_listed(record)}",
        found,
    )


def about_type(word: str) -> Unclear:
    """Return the error for an event of an unknown type."""
    return Unclear(
        f"not a history event: its type is {word[:40]!r}; the types are invoke, ok, fail, info, "
        "or call and return",
        word_is(word, "info"),
    )


def about_return(record: "Record") -> Layout:
    """Return which field without a role may tell when an operation returned."""
    fields, plan, _ = record
    call = fields[plan.paths.get("call") or plan.paths["time"]]
    if type(call) not in (int, float, str):
        return USUAL
    times = _numbers(record) + ([plan.paths["time"]] if {"call", "time"} <= {*plan.paths} else [])
    later = [
        path
        for path in (*times, *plan.texts)
        if type(fields[path]) in (int, float, str)
        if (type(fields[path]) is str) == (type(call) is str) and not _is_span(path)
        if names.unit_of(path) or not names.is_harmless(path)
        if fields[path] >= call and (type(call) is not str or fields[path][:2] == call[:2])
    ]
    return _first("return", later) or _first("duration", [one for one in times if _is_span(one)])


def about_cas(record: "Record") -> Unclear:
    """Return the error for a cas without its two values."""
    _, plan, _ = record
    paths = [path for path in plan.others if not names.is_harmless(path)]
    missing = ["expected"] if {"new", "value", "input"} & {*plan.paths} else ["expected", "new"]
    return Unclear(
        f"a cas needs [expected, new], or fields named expected and new: {_listed(record)}",
        Layout(fields=tuple(zip(missing, paths, strict=False))),
    )


def about_value(record: "Record", f: str) -> Unclear:
    """Return the error for a function of which no operation has a value."""
    paths = [path for path in record[1].others if not names.is_harmless(path)]
    if not paths:
        return Unclear(f"no {f} has a value: {_listed(record)}", USUAL)
    heads = {path.rpartition(".")[0] for path in paths}
    if len(paths) > 1 and len(heads) == 1 and "" not in heads:  # all of the object
        paths = [*heads]
    return Unclear(
        f"no {f} has a value: use --field if {paths[-1]!r} holds the value, or ignore that field "
        f"with {field_is(IGNORE, paths[-1]).flags()}",
        field_is("output" if f in names.READS else "input", paths[-1]),
    )


def about_word(signal: Signal, f: str, records: Sequence["Record"]) -> Layout:
    """Return what an unknown outcome means: most operations succeed."""
    words = Counter(
        word_of(fields.get(signal.path)) for fields, plan, _ in records[:_LOOKED_AT] if plan.f == f
    )
    if len(words) > 8:  # no outcomes, but values
        return word_is(f"{f}:*", "ok")
    is_usual = [word for word, _ in words.most_common(1)] == [signal.word]
    return word_is(signal.word, "ok" if is_usual and not any(map(is_success, words)) else "info")


def about_no(error: UnclearNo, f: str, records: Sequence["Record"]) -> Layout:
    """Return what `false` means: nothing, if all operations of the function have it."""
    _, path, word = error.signal
    words = [
        word_of(fields.get(path))
        for fields, plan, _ in records[:_LOOKED_AT]
        if plan.f in (f, None) and not plan.is_invocation
    ]
    has_others = any(plan.f is None for _, plan, _ in records[:_LOOKED_AT])  # returns without an f
    is_unused = words.count(word) >= max(2, len(words) // 2 if has_others else len(words))
    writes_fail = any(
        plan.f in ("put", "write") and word_of(fields.get(path)) == word
        for fields, plan, _ in records[:_LOOKED_AT]
    )
    meaning = "absent" if f in names.READS and not writes_fail else "info"
    return word_is(f"{f}:{error.word}", "ok" if is_unused and error.word == "false" else meaning)


def meaning_of(word: str, f: str, layout: Layout) -> str:
    """Return which outcome a known word is."""
    assert is_outcome(word, f, layout), f"{word} is not known"
    outcome = outcome_of(f, [Signal("outcome", "", word)], layout)
    return "absent" if outcome.is_absent else outcome.type.value


def likelier(role: str, one: str, other: str, records: Sequence["Record"]) -> str:
    """Return which of two fields has a role: a return is never before its call."""

    def is_early(path: str) -> bool:
        pairs = (
            (fields.get(path), plan.get(fields, "call")) for fields, plan, _ in records[:_LOOKED_AT]
        )
        return any(
            type(a) is not type(b) or (type(a) is int and type(b) is int and a < b)
            for a, b in pairs
        )

    return other if role == "return" and is_early(one) else one


def _functions(records: Sequence["Record"]) -> dict[str, str]:
    """Return a function for each code: who has a value first has written it."""
    kinds: dict[str, str] = {}
    seen: set[str] = set()
    for fields, plan, _ in records:
        if plan.code is None or plan.f is not None:
            continue
        code = word_of(plan.code)
        has = {role: fields[path] for role, path in plan.paths.items() if fields[path]}
        value: Any = has.get("input", has.get("value"))
        if "expected" in has or "new" in has:
            kinds[code] = "cas"
        elif value is not None and ("input" in has or word_of(value) not in seen):
            kinds[code] = "cas" if kinds.get(code) == "cas" else "put"
        elif value is not None or "output" in has or names.RESULT in has:
            kinds[code] = kinds.get(code) or "get"
        else:
            kinds.setdefault(code, "")
        seen.add(word_of(value))
    for code in sorted(kinds):
        kinds[code] = kinds[code] or ("delete" if "get" in kinds.values() else "get")
    later = sorted(code for code, f in kinds.items() if f == "put")[1:]
    return kinds | dict.fromkeys(later, "append")


def _numbers(record: "Record") -> list[str]:
    fields, plan, _ = record
    return [path for path in plan.others if type(fields[path]) in (int, float)]


def _is_span(path: str) -> bool:
    return names.plain(path).startswith(_SPANS)


def _first(role: str, paths: Sequence[str]) -> Layout:
    return field_is(role, paths[0]) if paths else USUAL


def _listed(record: "Record") -> str:
    return f"its fields are {', '.join(record[1].fields)[:200] or 'none'}"
