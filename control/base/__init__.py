"""Small tools that know nothing of tests."""
