"""Puts text from a run into Markdown, where it must never become markup, a link or a mention."""

import re
from collections.abc import Iterable

from labrys.control.report.labels import one_line


def code(text: object) -> str:
    """Return text as a code span."""
    line = one_line(str(text)) or " "
    ticks = "`" * (_longest_ticks(line) + 1)
    return f"{ticks} {line} {ticks}" if "`" in line else f"`{line}`"


def names(texts: Iterable[object]) -> str:
    """Return a list of names, of which only the unusual ones need a code span."""
    is_plain = re.compile(r"[A-Za-z][A-Za-z0-9-]*").fullmatch
    return ", ".join(text if is_plain(text) else code(text) for text in map(str, texts))


def fenced(text: str, language: str = "text") -> str:
    """Return text as a code block."""
    fence = "`" * max(3, _longest_ticks(text) + 1)
    lines = ("\t".join(map(one_line, line.split("\t"))) for line in text.split("\n"))
    return "\n".join([fence + language, *lines, fence])


def numbered(number: int, blocks: Iterable[str]) -> str:
    """Return paragraphs and code blocks as one item of a numbered list."""
    marker = f"{number}. "
    return marker + re.sub(r"\n(?=[^\n])", "\n" + " " * len(marker), "\n\n".join(blocks))


def seconds(time_ns: int) -> str:
    """Return a time as the checkers write it."""
    return f"{time_ns / 1e9:.3f} s"


def _longest_ticks(text: str) -> int:
    return max(map(len, re.findall("`+", text)), default=0)
