"""Prints which of the planned faults of a run took effect, and fails if one did not."""

import json
import sys
from pathlib import Path

events = [json.loads(line) for line in Path(sys.argv[1], "faults.jsonl").read_text().splitlines()]
planned = {event["kind"] for event in events}
effective = {event["kind"] for event in events if event.get("bit")}
print("took effect:", *sorted(effective))
if missing := planned - effective:
    sys.exit(f"had no effect: {' '.join(sorted(missing))}")
