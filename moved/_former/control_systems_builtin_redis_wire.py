"""What `Wire` decides for Redis too."""

from labrys.control.systems.wire import _CONNECT_TIMEOUT_S

CONNECT_TIMEOUT_S = _CONNECT_TIMEOUT_S
