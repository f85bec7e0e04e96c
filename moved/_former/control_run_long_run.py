"""What `labrys.control.run.long_run` had."""

from labrys.control.judging.long_run import judge_long, with_named

__all__ = ["judge_long", "with_named"]
