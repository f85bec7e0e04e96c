"""The site of `make docs` has no broken links and is self-contained; the API page is current."""

import re
import runpy
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

pytestmark = pytest.mark.integration

ROOT = Path(__file__).parent.parent


def build(root: Path, text: str) -> subprocess.CompletedProcess[str]:
    """Build a site with the real configuration and a single page."""
    config = yaml.safe_load((ROOT / "mkdocs.yml").read_text())
    (root / "mkdocs.yml").write_text(yaml.safe_dump({**config, "nav": ["index.md"]}))
    (root / "docs/examples").mkdir(parents=True)
    shutil.copy(ROOT / "docs/site_hooks.py", root / "docs")
    (root / "docs/index.md").write_text(f"# Start\n\n{text}\n")
    (root / "docs/examples/app.py").write_text("handlers[0](request)\n")
    (root / "README.md").write_text("# Outside\n\n## `--seed` and more\n\n[back](docs/index.md)\n")
    command = [sys.executable, "-m", "mkdocs", "build", "--strict"]
    return subprocess.run(command, cwd=root, capture_output=True, text=True, check=False)


def test_linked_files_become_pages_that_load_nothing_from_other_hosts(tmp_path: Path) -> None:
    done = build(tmp_path, "[a](../README.md#--seed-and-more) [b](examples) `[c](missing.md)`")
    assert done.returncode == 0, done.stderr
    site = tmp_path / "build/site"
    assert 'href="project/overview.html#-' in (site / "index.html").read_text()
    assert "handlers" in (site / "project/docs/examples/app.py.html").read_text()
    assert "Outside" in (site / "search/search_index.json").read_text()
    for page in site.rglob("*.html"):
        assert re.findall(r"<(?:link|script|img)\b[^>]*=\"(?:\w+:)?//.*", page.read_text()) == []


@pytest.mark.nightly_cases("missing.md|^#gone")
@pytest.mark.parametrize("target", ["missing.md", "../missing.py", "#gone", "../README.md#gone"])
def test_a_broken_link_fails_the_build(tmp_path: Path, target: str) -> None:
    done = build(tmp_path, f"[link]({target})")
    assert done.returncode == 1
    assert re.search(rf"WARNING.*{re.split('[/#]', target)[-1]}", done.stderr)


def test_the_api_page_matches_the_docstrings() -> None:
    made = runpy.run_path(str(ROOT / "docs/api.py"))["page"]()
    stored = (ROOT / "docs/api.md").read_text()
    assert stored == made, "write it again: .venv/bin/python -m docs.api"


def test_every_public_name_is_explained() -> None:
    text = re.sub(r"(?ms)^```.*?^```", "", (ROOT / "docs/api.md").read_text())
    assert re.findall(r"(?m)^### (.*)\n+(?=[#-]|\Z)", text) == []
