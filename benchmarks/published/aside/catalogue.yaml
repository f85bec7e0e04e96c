# The bugs that are set aside. Do not read this folder while you change the hunt.
- number: 21
  name: duckdb-appends-to-torn-log
  program: duckdb
  category: storage
  broken: 1.1.3
  fixed: 1.2.0
  reference: DuckDB pull request 14785
  summary: After it replays a torn log, DuckDB appends behind the torn entry, so the next restart discards the later writes or fails.
  system: p21.py
- number: 22
  name: nats-consumer-skips-messages
  program: nats-server
  category: replication
  broken: 2.10.25
  fixed: 2.10.26
  reference: nats-server pull request 6469, which is commit 66cfd5004 of 2.10.26
  summary: A new consumer leader that gets an acknowledgement for a delivery of the old leader skips ahead, and never delivers the earlier messages again.
  system: p22.py
  not_provoked: An acknowledgement must outlive an election, and an earlier delivery must also be lost. Three short runs with kills or partitions showed no failure.
- number: 23
  name: postgres-merge-loses-update
  program: postgresql
  category: storage
  broken: "17.6"
  fixed: "17.7"
  reference: PostgreSQL commit 6ede13d1b5, "Fix concurrent update issue in MERGE" in the release notes of 15.15, which came out with 17.7
  summary: If a row has several concurrent updates, MERGE can retry with an old version of the row and lose the other updates.
  system: p23.py
- number: 24
  name: sqlite-wal-reset
  program: sqlite
  category: storage
  broken: 3.51.2.0
  fixed: 3.51.3.0
  reference: the WAL-reset bug, fixed in SQLite 3.51.3; SQLite's regression test is test/walrestart.test
  summary: A checkpoint misses that another connection has just reset the log, so a later checkpoint skips committed pages.
  system: p24.py
  not_provoked: Three connections must meet within a window of one system call. About 13,000 operations with delayed threads showed no failure.
- number: 25
  name: turso-loses-first-log
  program: turso
  category: storage
  broken: 0.7.2
  fixed: 0.8.0
  reference: Turso pull request 8103
  summary: The first page of a new database is not flushed, so a power failure before the first checkpoint loses every commit.
  system: p25.py
- number: 26
  name: etcd-defrag-reuses-file
  program: etcd
  category: storage
  broken: 3.4.3
  fixed: 3.4.7
  reference: etcd pull request 11613, in the changelog of 3.4.4
  summary: A defragmentation reuses the temporary file that an interrupted one left behind, which brings deleted records back.
  system: p26.py
- number: 27
  name: aiohttp-connector-deadlock
  program: aiohttp
  category: connection pool
  broken: 3.10.10
  fixed: 3.10.11
  reference: aiohttp issue 9670, in the changelog of 3.10.11
  summary: A request that is cancelled just after it was given a free connection does not wake the next one, so requests keep timing out.
  system: p27.py
- number: 28
  name: anyio-stream-drops-item
  program: anyio
  category: job queue
  broken: 4.3.0
  fixed: 4.4.0
  reference: AnyIO issue 728, in the changelog of 4.4.0
  summary: A memory stream hands an item to a receiver whose cancellation is pending, and the item is lost.
  system: p28.py
- number: 29
  name: aiorwlock-cancelled-waiter
  program: aiorwlock
  category: lock
  broken: 1.5.0
  fixed: 1.5.1
  reference: the changelog of aiorwlock 1.5.1
  summary: A waiter that is cancelled lowers the count of holders although it never held the lock, so the lock deadlocks.
  system: p29.py
- number: 30
  name: aiohttp-file-replaced
  program: aiohttp
  category: server
  broken: 3.11.9
  fixed: 3.11.10
  reference: aiohttp issue 10101, in the changelog of 3.11.10
  summary: A file response takes the size before it opens the file, so a file that is replaced in between is sent with the wrong length.
  system: p30.py
