"""Masks the credentials in the results of a run."""

from collections.abc import Mapping
from typing import Any

import msgspec

from labrys.control.base.secrets import masking


def masked_results(results: msgspec.Struct) -> dict[str, Any]:
    """Return the content of results.json as JSON values without credentials.

    The key of a finding stays as the history has it, so that its operations can be found. The text
    of an assertion is masked by itself, because the numbers of its labels name the failure.
    """
    encoded = msgspec.json.encode(results)
    content: dict[str, Any] = masking.masked_json(encoded)
    if masking.may_have_credential(encoded.decode()):
        unmasked = _findings(msgspec.json.decode(encoded))
        for real, shown in zip(unmasked, _findings(content), strict=False):
            if isinstance(real.get("key"), str):
                shown["key"] = masking.with_labels(real["key"])
            for name, text in real.get("data", {}).items():
                if name in ("text", "source") and isinstance(text, str):
                    shown["data"][name] = masking.masked(text)
    return content


def _findings(results: Mapping[str, Any]) -> list[dict[str, Any]]:
    checkers = results.get("checkers", {}).values()
    return [finding for result in checkers for finding in result.get("findings", ())]
