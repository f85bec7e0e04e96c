"""`labrys docs`: the pages of the documentation, which an installed wheel carries too."""

import re
from pathlib import Path
from typing import Final

import click

from labrys.control.base.choices import check_choice

_FOLDER: Final = Path(__file__).resolve().parents[2] / "docs"  # in a wheel as well
_EXAMPLES: Final = "examples"


@click.command()
@click.argument("page", required=False)
def docs(page: str | None) -> None:
    """Print a page of the documentation, or list all pages.

    It also prints the examples that pages link to.

    \b
    Example:  labrys docs
              labrys docs own-system | less
              labrys docs examples/booking/app.py > app.py
    """
    pages = all_pages()
    if page is not None and page.startswith(_EXAMPLES):
        examples = _examples()
        check_choice("example", page, examples, list_all=True)
        click.echo(examples[page].read_text(), nl=False)
        return
    if page is not None:
        name = page.removesuffix(".md")
        check_choice("page", name, pages, list_all=True)
        click.echo(pages[name].read_text(), nl=False)
        return
    width = max(map(len, pages))
    for name, path in pages.items():
        with path.open() as text:
            click.echo(f"{name:{width}}  {next(text).lstrip('# ').rstrip()}")


def all_pages() -> dict[str, Path]:
    """Return the files of all pages by name: `faults`, `running`, ..."""
    return {
        path.relative_to(_FOLDER).with_suffix("").as_posix(): path
        for path in sorted(_FOLDER.rglob("*.md"))
    }


def _examples() -> dict[str, Path]:
    """Return the files of the examples, by the names in the links of the pages."""
    files = (path for path in sorted((_FOLDER / _EXAMPLES).rglob("*")) if path.is_file())
    names = {path.relative_to(_FOLDER).as_posix(): path for path in files}
    # Without what Python, pytest and labrys leave beside them.
    return {name: path for name, path in names.items() if not re.search(r"/(\.|__|runs/)", name)}
