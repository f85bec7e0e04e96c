"""`labrys new`: files to start from when you test your own database or application."""

import keyword
import os
import re
import shlex
import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import chdir
from pathlib import Path
from typing import Any, Final

import click

from labrys.control.base.stored_file import release_comment
from labrys.control.errors import MachineError, UsageError

_NAME: Final = re.compile(r"[a-z][a-z0-9_]{0,39}")
_EXAMPLE_CLASSES: Final = {"mydb": "MyDb", "myapp": "MyApp"}


@click.command()
@click.argument("name", required=False)
@click.option(
    "--app/--database",
    "is_app",
    default=None,
    help=(
        "Test an application with its own invariants, or a key-value database.  [default: a "
        "database; with --compose, guessed from the file]"
    ),
)
@click.option(
    "--into",
    type=click.Path(path_type=Path, file_okay=False),
    default=Path(),
    show_default=True,
    help="Folder to write the files into.",
)
@click.option(
    "--compose",
    metavar="FILE",
    type=click.Path(path_type=Path),
    multiple=True,
    help="Write only the system file, for the services in this compose file. May be repeated.",
)
@click.option(
    "--image", metavar="IMAGE", help="Write only the system file, for the program in this image."
)
@click.option(
    "--ci",
    type=click.Choice(["github", "gitlab"]),
    help="Write a nightly job for GitHub or GitLab. Also writes any missing files that the "
    "job needs.",
)
def new(
    name: str | None,
    is_app: bool | None,
    into: Path,
    compose: Sequence[Path],
    image: str | None,
    ci: str | None,
) -> int:
    """Write a first test for your own database or application.

    NAME.py is the test's system file, NAME_service.py a small service that it tests. Both work
    unchanged, so you can replace the service with yours step by step.

    \b
    Example:  labrys new mydb
              labrys test --system ./mydb.py --faults partition --time-limit 20
              labrys new shop --app
              labrys hunt --system ./shop.py
              labrys new mydb --compose compose.yaml
              labrys new mydb --image mydb:latest
              labrys new mydb --ci github
    """
    if compose and image is not None:
        raise UsageError("--compose, --image: use only one of them")
    if name is None and (ci is None or compose or image is not None or is_app is not None):
        raise UsageError(
            "a name for the system under test is required, e.g. labrys new mydb, or labrys new "
            "shop --app"
        )
    if ci is not None:
        return write_job(ci, name, into, compose=compose, image=image, is_app=is_app)
    assert name is not None
    return _write_system(name, into, compose, image, is_app)


def _write_system(
    name: str, into: Path, compose: Sequence[Path], image: str | None, is_app: bool | None
) -> int:
    if compose:
        return write_for_compose(name, into, compose, is_app=is_app)
    if image is not None:
        return _write_for_image(name, into, image, bool(is_app))
    return write_and_print(name, into, is_app=bool(is_app))


def write_and_print(name: str, folder: Path, *, is_app: bool = False) -> int:
    """Write the files of `name` into `folder`, and print the command that runs the test."""
    paths = write(name, folder, is_app=is_app)
    for path in paths:
        click.echo(f"wrote      {path}")
    system = shlex.quote(str(paths[0] if paths[0].is_absolute() else f"./{paths[0]}"))
    if is_app:
        click.echo(f"test it    labrys hunt --system {system}")
    else:
        click.echo(f"test it    labrys test --system {system} --faults partition --time-limit 20")
    return 0


def write_for_compose(
    name: str, folder: Path, file: Path | Sequence[Path], *, is_app: bool | None = None
) -> int:
    """Write the system's file for the services of a compose file, and print its command.

    By default the services decide whether it is the test of an application or of a database.
    """
    from labrys.control.cli.new import compose as new_compose

    _assert_usable(name)
    path, is_guessed = folder / f"{name}.py", is_app is None
    files = [file] if isinstance(file, Path) else file
    if is_app is None:
        is_app = new_compose.has_application(files)
    client = _client(name, is_app)
    text, command = new_compose.text(_class_name(name), path, file, client, is_app=is_app)
    choices = new_compose.choices(files, is_app)
    _write_one(path, text, command, is_app)
    click.echo("\n".join(choices))
    if is_guessed:
        other, flag = ("a key-value database", "database") if is_app else ("an application", "app")
        click.echo(
            f"note       to test {other} instead, delete {path} and run this command again with "
            f"--{flag}"
        )
    return 0


def _write_for_image(name: str, folder: Path, image: str, is_app: bool) -> int:
    from labrys.control.cli.new import compose as new_compose

    _assert_usable(name)
    path, client = folder / f"{name}.py", _client(name, is_app)
    _write_one(path, *new_compose.for_image(_class_name(name), path, image, client, is_app), is_app)
    return 0


def _write_one(path: Path, text: str, command: str, is_app: bool) -> None:
    _write({path: text})
    click.echo(f"wrote      {path}")
    if is_app:
        click.echo(
            f"fill in    the TODOs in {path}: the requests to send, and the invariants to check"
        )
    click.echo(f"test it    {command}")


def _client(name: str, is_app: bool) -> str:
    example = _texts(name, is_app)[f"{name}.py"]
    return example[example.index(f"class {_class_name(name)}Client(") :]


def write_job(
    service: str,
    name: str | None,
    folder: Path,
    *,
    compose: Sequence[Path] = (),
    image: str | None = None,
    is_app: bool | None = None,
) -> int:
    """Write the nightly job of a CI service for the project in `folder`, and its suite.

    It tests NAME.py, which is written if it is missing; without a name, the project's default.
    """
    from labrys.control.cli.new.ci import job as new_ci
    from labrys.control.cli.new.ci.variables import variables_read

    job = new_ci.place_of(service, folder)
    if job.exists():
        raise UsageError(
            f"{job} already exists; rename it, run this command again, and then merge the two files"
        )
    if name is not None and not (folder / f"{name}.py").exists():
        _write_system(name, folder, compose, image, is_app)
    elif image is not None:
        raise UsageError(f"--image: {folder / f'{name}.py'} already exists; set `image` in it")
    elif name is not None:
        _assert_well_formed(name)
    inside = [Path(os.path.relpath(file, folder)) for file in compose]
    try:
        folder.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise MachineError(f"cannot write to {folder}: {error.strerror}") from error
    with chdir(folder), variables_read() as read:
        for word, said in _write_job_here(service, name, inside, read):
            shown = os.path.normpath(folder / said) if isinstance(said, Path) else said
            click.echo(f"{word:<11}{shown}")
    return 0


def _write_job_here(
    service: str, name: str | None, compose: Sequence[Path], read: set[str]
) -> Iterator[tuple[str, Path | str]]:
    """Write into the current folder, and yield what there is to say.

    `read` collects the variables that the user's code reads meanwhile.
    """
    from labrys.control.cli.new import compose as new_compose
    from labrys.control.cli.new.ci import job as new_ci
    from labrys.control.cli.new.ci import suite as _nightly_suite
    from labrys.control.cli.new.ci.variables import settable
    from labrys.control.scenario.spec_file import read_project_defaults
    from labrys.control.spec.compose.model import as_named
    from labrys.control.suite.cells import read_suite
    from labrys.control.systems.registry import find_system
    from labrys.control.systems.roles.stack import Stack
    from labrys.control.systems.user_code.file_names import short_name

    given = settable(os.environ)  # Loading the system file may set more.
    suite = _nightly_suite.path_of(name)
    defaults = read_project_defaults()[1]
    if is_kept := suite.exists():
        yield "kept", suite
    else:
        tested: dict[str, Any] = {} if name is None else {"system": f"./{name}.py"}
        if compose:
            tested["compose"] = as_named([*map(str, compose)])
            if "services" in defaults:
                tested["services"] = defaults["services"]
            else:
                has_roles = name is not None and issubclass(find_system(tested["system"]), Stack)
                tested |= new_compose.fields_for(new_compose.services_in(compose), has_roles)
        _write({suite: _nightly_suite.text(tested, defaults)})
        yield "wrote", suite
    specs = [cell.spec for cell in read_suite(suite).cells]
    if is_kept and compose and not any(spec.compose for spec in specs):
        raise UsageError(
            f"--compose: the existing {suite} does not test a compose file; rename it so that "
            "labrys can write a new one"
        )
    needs = new_ci.needs_of(specs, given, read)
    files: dict[Path, str | bytes] = {}
    for package in needs.packages:
        if package.copy_of is not None:
            copy, wheel = Path(package.requirement), package.copy_of.read_bytes()
            if not copy.is_file() or copy.read_bytes() != wheel:
                files[copy] = wheel
    files[new_ci.place_of(service, Path())] = new_ci.job_with(service, suite, needs)[1]
    for path in _write(files):
        yield "wrote", path
    yield "it tests", ", ".join(sorted({short_name(spec.system) for spec in specs}))
    drivers = [package.requirement for package in needs.packages[1:]]
    for tool, names in (("pip", drivers), ("apt", needs.programs.debian)):
        if names:
            yield "installs", f"{', '.join(names)} (with {tool})"
    if needs.variables:
        yield "warning", f"the test {new_ci.about_variables(service, needs.variables)}"
    for doubt in needs.doubts:
        yield "warning", doubt
    yield "try it", f"labrys suite {suite}"


def write(name: str, folder: Path, *, is_app: bool = False) -> tuple[Path, Path]:
    """Write the system's file and the service that it tests; return their paths.

    Raises UsageError for a name that cannot be used, and for files that exist already.
    """
    _assert_usable(name)
    system, service = _write({folder / path: text for path, text in _texts(name, is_app).items()})
    return system, service


def _assert_usable(name: str) -> None:
    from importlib.metadata import packages_distributions

    _assert_well_formed(name)
    if name in sys.stdlib_module_names or name in packages_distributions():
        raise UsageError(
            f"{name!r} is the name of an existing Python module, which {name}.py would shadow; "
            "choose another name"
        )


def _assert_well_formed(name: str) -> None:
    from labrys.control.systems.registry import SYSTEMS

    if not _NAME.fullmatch(name) or keyword.iskeyword(name) or name in SYSTEMS:
        raise UsageError(
            f"{name!r} cannot be used as a name: use up to 40 lower-case letters, digits and _, "
            "e.g. mydb, and avoid Python keywords and the names of built-in systems"
        )


def _write(files: Mapping[Path, str | bytes]) -> tuple[Path, ...]:
    """Write new files and return their paths."""
    for path in files:
        if path.exists():
            raise UsageError(f"{path} already exists; choose another name, or move the file")
    try:
        for path, text in files.items():
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(text if isinstance(text, bytes) else _with_release(text).encode())
    except OSError as error:
        raise MachineError(f"cannot write to {path.parent}: {error.strerror}") from error
    return tuple(files)


def _with_release(text: str) -> str:
    """A system file loses a blank line in return, so that it keeps the manual's line numbers."""
    return release_comment() + text.replace("\n\nfrom labrys", "\nfrom labrys", 1)


def _class_name(name: str) -> str:
    return _EXAMPLE_CLASSES.get(name) or "".join(part.capitalize() for part in name.split("_"))


def _texts(name: str, is_app: bool) -> Mapping[str, str]:
    from labrys.control.systems import example

    original = "myapp" if is_app else "mydb"
    home = Path(next(iter(example.__path__)))
    texts = {}
    for kind in ("", "_service"):
        text = (home / f"{original}{kind}.py").read_text()
        text = text.replace(original, name).replace(_class_name(original), _class_name(name))
        texts[f"{name}{kind}.py"] = text
    return texts
