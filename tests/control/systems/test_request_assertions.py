"""An assertion that only checks a request is told from one that checks the data."""

import io
import runpy
from types import SimpleNamespace

import pytest

from labrys.control.systems.clients.raised import failed_request
from labrys.control.systems.clients.request_assertions import RequestFailure

UNAVAILABLE, BROKEN = RequestFailure.UNAVAILABLE, RequestFailure.BROKEN
SOURCE = """\
from http import HTTPStatus

def check(response, link):
    status, balance, note = response.status_code, response.status_code, b""
    line = link.readline()
    assert {}
"""


@pytest.mark.parametrize(
    ("assertion", "status", "expected"),
    [
        ("response.status_code == 200", 503, UNAVAILABLE),
        ("HTTPStatus.OK == status, 'it failed'", 429, UNAVAILABLE),
        ("status in (200, 204)", 504, UNAVAILABLE),
        ("200 <= status < 300", 502, UNAVAILABLE),
        ("response.ok", 503, UNAVAILABLE),
        ("status == 200", 500, BROKEN),
        ("line", 200, BROKEN),
        ("line.startswith(b'OK')", 200, BROKEN),
        ("status == 200", 404, None),
        ("status == 404", 503, None),
        ("status != 503", 503, None),
        ("status < 500", 503, None),
        ("balance == 200", 503, None),
        ("note", 503, None),
    ],
)
def test_only_an_assertion_about_the_request_is_recognized(assertion, status, expected, tmp_path):
    (tmp_path / "client.py").write_text(SOURCE.format(assertion))
    check = runpy.run_path(str(tmp_path / "client.py"))["check"]
    with pytest.raises(AssertionError) as failure:
        check(SimpleNamespace(status_code=status, ok=False), io.BytesIO())
    assert failed_request(failure.value) is expected
