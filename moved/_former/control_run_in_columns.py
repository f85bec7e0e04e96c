"""What `labrys.control.run.in_columns` had."""

from labrys.control.judging.in_columns import InColumns, judge_in_columns, read_columns

__all__ = ["InColumns", "judge_in_columns", "read_columns"]
