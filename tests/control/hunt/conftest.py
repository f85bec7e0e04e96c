import pytest

from labrys.control.spec.compose import contents


@pytest.fixture(autouse=True)
def no_earlier_images(monkeypatch):
    """A hunt sends the images that its process knows, which other tests may have removed."""
    monkeypatch.setattr(contents, "known", {})
