"""What `labrys.control.run.onlooker` had."""

from labrys.control.judging.onlooker import Onlooker

__all__ = ["Onlooker"]
