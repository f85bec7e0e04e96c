"""What `labrys.control.run.onlooker` had."""

from labrys.control.judging.live import Onlooker

__all__ = ["Onlooker"]
