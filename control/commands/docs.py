"""`labrys docs`: the pages of the documentation, which an installed wheel carries too."""

import re
from pathlib import Path
from typing import Final

import click

from labrys.control.choices import check_choice

_FOLDER: Final = Path(__file__).resolve().parents[2] / "docs"  # in a wheel as well
_EXAMPLES: Final = "examples"
_MERGED: Final = {
    "bisecting": ("hunt-reference", "Bisecting"),
    "bug-finding": ("benchmarks", ""),
    "clients": ("own-system", "A client in any language"),
    "consistency": ("how-it-works", "Consistency models"),
    "dask": ("hunt-reference", "On a Dask cluster"),
    "debugging": ("hunt-reference", "Debugging"),
    "extending": ("own-system", "Custom faults and workloads"),
    "final-phase": ("verdicts", "The final phase"),
    "glossary": ("how-it-works", "Glossary"),
    "moves": ("fault-timing", "Moves"),
    "recipes": ("roles", "Recipes"),
    "record": ("histories", ""),
    "report": ("histories", ""),
    "simulated-containers": ("containers", "Simulated containers"),
    "simulator-limits": ("simulation", "Limits"),
    "ssh": ("run-reference", "Your own machines over SSH"),
    "suite-reference": ("suites", ""),
    "systems/consul": ("databases", "Consul"),
    "systems/dqlite": ("databases", "dqlite"),
    "systems/etcd": ("databases", "etcd"),
    "systems/galera": ("databases", "Galera"),
    "systems/goraft": ("databases", "goraft"),
    "systems/mongodb": ("databases", "MongoDB"),
    "systems/mysql": ("databases", "MySQL"),
    "systems/nats": ("databases", "NATS"),
    "systems/patroni": ("databases", "Patroni"),
    "systems/postgres": ("databases", "PostgreSQL"),
    "systems/pysyncobj": ("databases", "PySyncObj"),
    "systems/rabbitmq": ("databases", "RabbitMQ"),
    "systems/redis": ("databases", "Redis"),
    "systems/valkey": ("databases", "Valkey"),
    "systems/zookeeper": ("databases", "ZooKeeper"),
    "upgrading": ("stability", "Upgrading"),
    "viewer": ("histories", ""),
}
"""For each former page, the page that has its content, and the heading if that is one section."""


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
        name, heading = _MERGED.get(name, (name, ""))
        check_choice("page", name, pages, list_all=True)
        content = pages[name].read_text()
        if heading:
            section = content.partition(f"\n## {heading}\n")[2].partition("\n## ")[0]
            content = f"## {heading}\n{section}\nThis is a section of `labrys docs {name}`.\n"
        click.echo(content, nl=False)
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
