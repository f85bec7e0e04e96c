"""Notes in memory what a bug report needs and a history lacks. Only an invalid run stores it."""
