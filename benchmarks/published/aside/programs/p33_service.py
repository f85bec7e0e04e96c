"""Usage: ETCD_ADDRESS. Keeps applying the users and roles, as configuration management would."""

import json
import sys
import time
from contextlib import closing, suppress
from http.client import HTTPConnection, HTTPException
from typing import Any

INTERVAL_S = 3
ALL_KEYS = {"key": "AA==", "range_end": "AA=="}


def post(path: str, token: str | None, **body: Any) -> Any:
    """Return the response, even if it is an error such as "user name already exists"."""
    headers = {"Authorization": token} if token else {}
    with closing(HTTPConnection(sys.argv[1], 2379, timeout=5)) as connection:
        connection.request("POST", f"/v3/auth/{path}", json.dumps(body), headers)
        return json.load(connection.getresponse())


def apply_rules() -> None:
    # There is no token until authentication is enabled.
    token = post("authenticate", None, name="root", password="root").get("token")
    for name in ("root", "app"):
        post("role/add", token, name=name)
        post("user/add", token, name=name, password=name, options={"no_password": False})
        post("user/grant", token, user=name, role=name)
    post("role/grant", token, name="app", perm={"permType": "READWRITE", **ALL_KEYS})
    post("enable", token)


while True:
    time.sleep(INTERVAL_S)
    with suppress(OSError, HTTPException, ValueError):  # The next round tries again.
        apply_rules()
