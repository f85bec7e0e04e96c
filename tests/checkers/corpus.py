"""Histories with known verdicts: our own in `synthetic/`, and those of other tools if present."""

import json
import os
from pathlib import Path

_HERE = Path(__file__).resolve().parent
FOLDER = Path(os.environ.get("LABRYS_SHARED", _HERE.parents[2] / "shared")) / "histories"
EXPECTED = FOLDER / "expected.json"
OWN = json.loads((_HERE / "synthetic" / "expected.json").read_text())
"""A simulated store made these histories, some with a `planted` violation. The checkers in
`labelled_by` gave the verdicts."""


def entries():
    """Return what is known about each history, by its name."""
    return (json.loads(EXPECTED.read_text()) if EXPECTED.exists() else {}) | OWN


def path_of(name):
    return (_HERE if name in OWN else FOLDER) / name
