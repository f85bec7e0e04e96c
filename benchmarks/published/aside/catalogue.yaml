# The bugs that are set aside. Do not read this folder while you change the hunt.
- number: 2
  name: sqlitedict-early-autocommit
  program: sqlitedict
  category: storage
  broken: 1.6.0
  fixed: 1.7.0
  reference: sqlitedict commit 39e2020
  summary: With autocommit, a write returns before the background thread has executed it, so a kill loses it.
  system: p02.py
