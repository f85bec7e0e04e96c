"""The counterpart of `JsonClient` for `async` methods, on httpx."""

from collections.abc import Mapping
from typing import Any

import httpx2

from labrys.system import DefiniteError, IndefiniteError, UnavailableError


class AsyncJsonClient:
    """A client whose operations each send one request."""

    def __init__(self, url: str, timeout_s: float) -> None:
        self._url = url
        self._timeout_s = timeout_s

    async def open(self) -> None:
        # There is no TLS, and loading the certificates would cost more than many requests.
        self._http = httpx2.AsyncClient(
            base_url=self._url, timeout=self._timeout_s, trust_env=False, verify=False
        )

    async def close(self) -> None:
        await self._http.aclose()

    async def call(
        self, method: str, path: str, body: Any = None, refusals: Mapping[int, str] | None = None
    ) -> Any:
        try:
            response = await self._http.request(method, path, json=body)
        except (httpx2.ConnectError, httpx2.ConnectTimeout) as error:
            raise UnavailableError("no-connection", str(error)) from error
        except httpx2.TimeoutException as error:
            raise IndefiniteError("timeout", str(error)) from error
        except httpx2.TransportError as error:
            raise IndefiniteError("broken-connection", str(error)) from error
        if refusals and response.status_code in refusals:
            raise DefiniteError(refusals[response.status_code])
        if not response.is_success:
            raise IndefiniteError(f"http-{response.status_code}")
        return response.json()
