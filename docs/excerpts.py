"""Updates the output shown in the README and in docs/promises.md: `python -m docs.excerpts`.

It runs their commands in an empty directory, as `docs.tutorial` does, but keeps only the lines
that matter. `...` marks what is left out. The runs are simulated, so the excerpts change only when
labrys does.
"""

import re
import textwrap
from collections.abc import Iterator
from itertools import groupby
from pathlib import Path
from typing import Final

from docs.tutorial import _output, a_directory

README: Final = Path(__file__).parent.parent / "README.md"
GUIDE: Final = Path(__file__).parent / "promises.md"
_README_COMMANDS: Final = (("labrys new shop --app", "labrys hunt --system ./shop.py"),)
"""The commands for each `text` block of the README, which shows the output of the last one."""
_KEPT: Final = {
    "labrys hunt": (
        r"(seed|first run).*  INVALID  .*?\(shop\.py:\d+\)\.|  (cause|test) .*|labrys: hunt .*"
    ),
    "labrys shrink": r" +\d+\.\d+ s  (?=.*(spend|kill: |failed on)).{,95}(?= |$)",
}
"""The beginnings of the lines to keep, by command. Other commands keep all their output."""
_BLOCK: Final = re.compile(r"(?ms)^```(\w*)\n(.*?)^```$")
_WIDTH: Final = 110


def main() -> None:
    """Rewrite both pages."""
    for page, update in ((README, updated_readme), (GUIDE, updated_guide)):
        with a_directory() as folder:
            page.write_text(update(page.read_text(), folder))


def updated_readme(text: str, folder: Path) -> str:
    """Return the README with the output that its commands have with seed 1."""
    waiting = iter(_README_COMMANDS)

    def updated(block: re.Match[str]) -> str:
        if block[1] != "text":
            return block[0]
        *before, last = commands = next(waiting)
        assert all(f"\n{each}\n" in text for each in commands), f"the README lacks {commands}"
        for command in before:
            _output(command, folder)
        shown = "".join(_excerpt(f"{last} --seed 1", folder))
        return "```text\n" + re.sub(r"\A\.\.\.\n|^\.\.\.\n\Z", "", shown, flags=re.M) + "```"

    return _BLOCK.sub(updated, text)


def updated_guide(text: str, folder: Path) -> str:
    """Return the guide with the output of its commands."""

    def updated(block: re.Match[str]) -> str:
        edit(folder, block[1], block[2])
        if block[1] != "console":
            return block[0]
        commands = re.findall(r"(?m)^\$ (.*)", block[2])
        shown = "".join(f"$ {each}\n{''.join(_excerpt(each, folder))}" for each in commands)
        return f"```console\n{shown}```"

    return _BLOCK.sub(updated, text)


def edit(folder: Path, language: str, block: str) -> None:
    """Do what a block of the guide asks of the reader: add the model, or change the service."""
    if language == "python" and "Workload.of" in block:
        with (folder / "shop.py").open("a") as file:
            file.write(block)
    elif language == "diff":
        old, new = ("".join(re.findall(rf"(?m)^[{sign}](.*\n)", block)) for sign in "-+")
        service = folder / "shop_service.py"
        assert old in service.read_text(), f"the service lacks {old!r}"
        service.write_text(service.read_text().replace(old, new))


def _excerpt(command: str, folder: Path) -> Iterator[str]:
    print(command, flush=True)
    pattern = _KEPT.get(" ".join(command.split()[:2]), ".*")
    lines = _output(command.replace("labrys hunt", "labrys hunt --jobs 1"), folder)
    for is_kept, kept in groupby((re.match(pattern, line) for line in lines), key=bool):
        if not is_kept:
            yield "...\n"
        for found in filter(None, kept):
            shown = found[0] if found[0] == found.string else f"{found[0]} ..."
            yield textwrap.fill(shown, _WIDTH, subsequent_indent="    ", break_on_hyphens=False)
            yield "\n"


if __name__ == "__main__":
    main()
