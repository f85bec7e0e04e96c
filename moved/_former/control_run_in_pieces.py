"""What `labrys.control.run.in_pieces` had."""

from labrys.control.judging.in_pieces import HowRead, judge_in_pieces

__all__ = ["HowRead", "judge_in_pieces"]
