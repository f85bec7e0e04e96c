"""The hooks through which a replay traces or debugs simulated nodes."""
