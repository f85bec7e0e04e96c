"""What the terminal shows of a run, and the sentences that the report shares."""
