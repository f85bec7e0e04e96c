"""`diagram.html`: what happened between the nodes of a simulated run, as a sequence diagram.

`rows` turns a trace into rows. It uses `payloads` (with `postgres` and `resp`) to describe
messages, `matching` to find their operations, and `folding` to find heartbeats. `page` puts the
rows into one file with the report's style sheet, and a script draws them.
"""
