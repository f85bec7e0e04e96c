"""What `labrys.control.run.event_lines` had."""

from labrys.control.judging.event_lines import decoded, opened, whole_lines, with_invocations

__all__ = ["decoded", "opened", "whole_lines", "with_invocations"]
