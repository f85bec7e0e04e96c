"""Where the shared histories are, and their verdicts."""

import os
from pathlib import Path

_ROOT = Path(__file__).resolve().parents[2]
FOLDER = Path(os.environ.get("LABRYS_SHARED", _ROOT.parent / "shared")) / "histories"
EXPECTED = FOLDER / "expected.json"
