"""Pages in a real browser."""

from collections.abc import Iterator
from urllib.parse import urlsplit

import pytest
from playwright.sync_api import Browser, BrowserContext, Dialog, Page, expect
from tests.browser.chromium import chromium
from tests.browser.private_network import private_network

WAIT_MS = 60_000
"""For whatever a test waits for; a busy machine may need it, a test that passes does not."""


@pytest.fixture(scope="module")
def browser() -> Iterator[Browser]:
    """One browser for the tests of a module.

    Not of the session: tests that run an event loop of their own could not run beside it.
    """
    expect.set_options(timeout=WAIT_MS)
    with private_network(), chromium() as started:
        yield started


@pytest.fixture
def context(browser: Browser) -> Iterator[BrowserContext]:
    """Return what tabs of one visitor share; a test may set it up before it opens one."""
    made = browser.new_context(viewport={"width": 1400, "height": 1000}, color_scheme="light")
    made.set_default_timeout(WAIT_MS)
    yield made
    made.close()


@pytest.fixture
def wrong(context: BrowserContext) -> list[str]:
    """Return what goes wrong in the tabs: errors on the console, exceptions, dialogs (which is
    what injected markup would open), and requests to anything but files and this machine."""
    seen: list[str] = []

    def dismissed(dialog: Dialog) -> None:
        seen.append(f"a dialog: {dialog.message}")
        dialog.dismiss()

    context.on("console", lambda said: seen.append(said.text) if said.type == "error" else None)
    context.on("weberror", lambda error: seen.append(str(error.error)))
    context.on("dialog", dismissed)
    context.on("request", lambda request: seen.extend(_far(request.url)))
    return seen


@pytest.fixture
def page(context: BrowserContext, wrong: list[str]) -> Iterator[Page]:
    """Return a tab in which nothing may go wrong, unless the test takes it out of `wrong`."""
    yield context.new_page()
    assert not wrong, wrong


def _far(url: str) -> list[str]:
    parts = urlsplit(url)
    is_near = parts.scheme in ("file", "data", "blob") or parts.hostname == "127.0.0.1"
    return [] if is_near else [f"a request to {url}"]
