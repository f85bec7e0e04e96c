"""What is imported before a program starts."""

from pathlib import Path

from labrys.control.sim.programs.imports import imported_by


def test_modules_of_others_that_are_imported_when_a_file_is_loaded(tmp_path: Path) -> None:
    program, helper, broken = (tmp_path / name for name in ("program.py", "helper.py", "broken.py"))
    program.write_text(
        "import json, xml.dom\nfrom http import server\nimport helper\nfrom . import beside\n"
        "try:\n    import uvloop\nexcept ImportError:\n    pass\ndef late():\n    import csv\n"
    )
    helper.write_text("from labrys.system import raise_failure\n")
    broken.write_text("import")
    found = imported_by([program, helper, broken])
    assert found == {"json", "xml.dom", "http.server", "uvloop", "labrys.system.raise_failure"}
