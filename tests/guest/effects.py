"""Prints which faults of faults.yaml took effect in a run, and fails if one did not."""

import json
import re
import sys
from pathlib import Path

events = [json.loads(line) for line in Path(sys.argv[1], "faults.jsonl").read_text().splitlines()]
planned = {*re.findall(r"kind: ([\w-]+)", Path(__file__).with_name("faults.yaml").read_text())}
effective = {event["kind"] for event in events if event.get("bit")}
print("took effect:", *sorted(effective))
if missing := planned - effective:
    sys.exit(f"had no effect: {' '.join(sorted(missing))}")
