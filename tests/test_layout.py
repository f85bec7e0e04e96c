"""An underscore says who may import a module; see docs/architecture.md."""

import ast
import re
from pathlib import Path

ROOT = Path(__file__).parent.parent
FOLDERS = ("api", "moved", "node", "checkers", "workloads", "control")


def sources():
    """Return the text of every source file, by its path in the repository."""
    paths = (path for folder in FOLDERS for path in (ROOT / folder).rglob("*.py"))
    return {path.relative_to(ROOT): path.read_text() for path in paths}


def is_private_file(path):
    return path.name.startswith("_") and not path.name.startswith("__")


def imported_files(text):
    """Yield every path that an import of labrys in this text could refer to."""
    for node in ast.walk(ast.parse(text)):
        if isinstance(node, ast.Import):
            names = [alias.name for alias in node.names]
        elif isinstance(node, ast.ImportFrom):
            names = [node.module, *(f"{node.module}.{alias.name}" for alias in node.names)]
        else:
            continue
        for name in names:
            if name and name.startswith("labrys."):
                yield Path(*name.split(".")[1:]).with_suffix(".py")


def imports_across_folders(files):
    """Return the imports of a private file from outside its own folder."""
    private = re.compile("|".join(rf"\b{path.stem}\b" for path in files if is_private_file(path)))
    return sorted(
        f"{path} imports {target}"
        for path, text in files.items()
        if private.search(text)
        for target in set(imported_files(text))
        if target in files and is_private_file(target) and target.parent != path.parent
    )


def test_a_private_file_is_imported_only_from_its_own_folder():
    assert imports_across_folders(sources()) == []


def test_files_in_a_private_package_have_plain_names():
    assert [
        path
        for path in sources()
        if is_private_file(path) and any(part.startswith("_") for part in path.parent.parts)
    ] == []


def test_each_form_of_import_from_another_folder_is_noticed():
    files = {
        Path("control/run/_steps.py"): "",
        Path("control/run/_shared/steps.py"): "",
        Path("control/run/own.py"): "from labrys.control.run import _steps",
        Path("control/hunt/a.py"): "from labrys.control.run import _steps",
        Path("control/hunt/b.py"): "def f():\n    from labrys.control.run._steps import step",
        Path("control/run/below/c.py"): "import labrys.control.run._steps",
        Path("control/hunt/fine.py"): "from labrys.control.run._shared import steps",
    }
    assert imports_across_folders(files) == [
        f"control/{name}.py imports control/run/_steps.py"
        for name in ("hunt/a", "hunt/b", "run/below/c")
    ]
