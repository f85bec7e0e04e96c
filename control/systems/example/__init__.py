"""The files of `labrys new`: a small database, an application, and a system file for each."""
