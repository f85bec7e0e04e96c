"""Results of a run, written as briefly as a test needs them."""

import msgspec

from labrys.control.store.results import Results, decode_results


def results_from(content: dict) -> Results:
    """Read the content of a `results.json`, in which a checker may lack its summary."""
    content = msgspec.to_builtins(content)
    checkers = {name: {"summary": "", **it} for name, it in content.get("checkers", {}).items()}
    return decode_results(msgspec.json.encode(content | {"checkers": checkers}))
