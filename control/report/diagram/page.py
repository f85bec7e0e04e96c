"""The page: one file that needs no network. As in the report, a run's values are never markup.

They travel as JSON without any `<`, the script writes only text nodes, and a content security
policy allows nothing but our own script and style.
"""

import html
from importlib import resources
from string import Template
from typing import Final

import msgspec

from labrys.control.base.secrets.masking import masked, masked_json
from labrys.control.report.diagram.rows import Diagram
from labrys.control.report.page import asset, csp_hash

DIAGRAM: Final = "diagram.html"


def diagram_page(diagram: Diagram, *, title: str, command: str) -> str:
    """Return the page; `command` replays its run exactly, if any does."""
    script = _asset("diagram.js")
    style = "\n".join((asset("page.css"), asset("top.css"), _asset("diagram.css")))
    data = msgspec.json.encode({**msgspec.structs.asdict(diagram), "command": command})
    data = msgspec.json.encode(masked_json(data))
    return Template(_asset("diagram.html")).substitute(
        title=html.escape(masked(title)),
        script_hash=csp_hash(script),
        style_hash=csp_hash(style),
        script=script,
        style=style,
        data=data.decode().replace("<", "\\u003c"),
    )


def _asset(name: str) -> str:
    return resources.files("labrys.control.report.diagram").joinpath(name).read_text("utf-8")
