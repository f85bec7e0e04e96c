# The bugs for tuning.
- number: 1
  name: pysyncobj-forgets-term
  program: pysyncobj
  language: Python
  category: replication
  broken: 0.3.15
  fixed: 0.3.16
  reference: PySyncObj issue 201 and pull request 202
  summary: A restarted node begins at term 0, so a node with an older log can overwrite committed writes.
  system: replicated_dict.py
- number: 2
  name: sqlitedict-early-autocommit
  program: sqlitedict
  language: Python
  category: storage
  broken: 1.6.0
  fixed: 1.7.0
  reference: sqlitedict commit 39e2020
  summary: With autocommit, a write returns before the background thread has executed it, so a kill loses it.
  system: sqlite_dict.py
- number: 3
  name: redis-py-cancelled-request
  program: redis-py
  language: Python
  category: connection pool
  broken: 4.5.1
  fixed: 4.5.5
  reference: redis-py issue 2624 (CVE-2023-28858)
  summary: A cancelled request returns its connection to the pool, and the next request reads its response.
  system: redis_client.py
- number: 4
  name: portalocker-unlinks-late
  program: portalocker
  language: Python
  category: lock
  broken: 3.2.0
  fixed: 4.0.0
  reference: portalocker issue 115, in the changelog of 4.0.0
  summary: TemporaryFileLock unlocks its file before it removes it, so two holders can lock different files of one name.
  system: temporary_lock.py
- number: 5
  name: httpcore-pool-timeout
  program: httpcore
  language: Python
  category: connection pool
  broken: 0.14.6
  fixed: 0.14.7
  reference: httpcore pull request 502, in the changelog of 0.14.7
  summary: A request that times out while it waits for a connection stays in the queue, and the pool stops serving.
  system: http_gateway.py
- number: 6
  name: rq-worker-exits
  program: rq
  language: Python
  category: job queue
  broken: 1.7.0
  fixed: 1.8.0
  reference: the changelog of RQ 1.8.0
  summary: A worker that waits for a job exits when Redis restarts.
  system: rq_jobs.py
- number: 7
  name: huey-file-lock-race
  program: huey
  language: Python
  category: lock
  broken: 3.0.1
  fixed: 3.0.2
  reference: the changelog of huey 3.0.2
  summary: The file storage checks for a lock and takes it in two steps, so two tasks can hold it.
  system: task_locks.py
- number: 8
  name: etcd-responds-before-log
  program: etcd
  language: Go
  category: storage
  broken: 3.4.16
  fixed: debian
  reference: etcd pull request 14423, in the changelog of 3.4.21; Debian 12 has 3.4.23
  summary: A single server responds to a write before it has flushed its log, so a crash loses the write.
  system: etcd_alone.py
- number: 9
  name: dramatiq-threads-die
  program: dramatiq
  language: Python
  category: job queue
  broken: 1.5.0
  fixed: 1.6.0
  reference: Dramatiq issue 207, in the changelog of 1.6.0
  summary: A worker thread dies if Redis is down when it acknowledges a job, until the worker has no threads left.
  system: dramatiq_jobs.py
- number: 10
  name: redis-manifest-not-flushed
  program: redis-server
  language: C
  category: storage
  broken: 7.0.0
  fixed: 7.0.4
  reference: Redis pull request 10737, in the release notes of 7.0.3
  summary: After it rewrites its log, Redis does not flush the directory, so a power failure can lose every later write.
  system: redis_alone.py
- number: 11
  name: redis-py-pool-deadlock
  program: redis-py
  language: Python
  category: connection pool
  broken: 5.0.1
  fixed: 5.0.2
  reference: redis-py pull request 2997
  summary: If connecting fails, the blocking asyncio pool waits for a lock that it holds itself, and never gets the connection back.
  system: redis_client.py
- number: 12
  name: pickledb-overwrites-file
  program: pickledb
  language: Python
  category: storage
  broken: 0.9.2
  fixed: 1.1.1
  reference: pickleDB commit c80d1c7; the releases since 1.0 replace the file atomically
  summary: The file is overwritten in place, so a kill during a save leaves a database that cannot be loaded.
  system: pickle_store.py
- number: 13
  name: filelock-shared-by-threads
  program: filelock
  language: Python
  category: lock
  broken: 3.10.7
  fixed: 3.11.0
  reference: the changelog of filelock 3.11.0
  summary: Threads that share a lock object count as one reentrant holder, so the lock does not exclude them.
  system: file_lock.py
- number: 14
  name: persist-queue-forgets-taken
  program: persist-queue
  language: Python
  category: job queue
  broken: 0.4.0
  fixed: 0.4.1
  reference: persist-queue pull request 61
  summary: A job that was taken but not acknowledged before a crash is never delivered again.
  system: ack_queue.py
- number: 15
  name: psycopg-pool-gives-up
  program: psycopg-pool
  language: Python
  category: connection pool
  broken: 3.1.1
  fixed: 3.1.2
  reference: psycopg ticket 370, in the release notes of psycopg_pool 3.1.2
  summary: Once an attempt to grow the pool has timed out, the pool never tries again, even if it is empty.
  system: postgres_pool.py
- number: 16
  name: arq-status-not-found
  program: arq
  language: Python
  category: job queue
  broken: 0.24.0
  fixed: 0.25.0
  reference: arq pull request 362, in the changelog of 0.25
  summary: The status of a job is read with three commands, so a job that ends between them is reported as not found.
  system: arq_jobs.py
- number: 17
  name: postgres-serializable-insert
  program: postgresql
  language: C
  category: storage
  broken: "12.3"
  fixed: "13.2"
  reference: Jepsen's analysis of PostgreSQL 12.3; fixed in 12.4, which conda-forge lacks
  summary: Serializable transactions miss a conflict on a row that was just inserted and updated, and so commit a write skew.
  system: postgres_release.py
- number: 18
  name: etcd-snapshot-after-log
  program: etcd
  language: Go
  category: replication
  broken: 3.4.7
  fixed: 3.4.9
  reference: etcd issue 10219, in the changelog of 3.4.8
  summary: A follower logs the commit index of a snapshot before it stores the snapshot, and cannot start after a crash in between.
  system: etcd_cluster.py
- number: 19
  name: waitress-closes-selected
  program: waitress
  language: Python
  category: server
  broken: 2.1.1
  fixed: 2.1.2
  reference: the changelog of Waitress 2.1.2
  summary: A worker thread closes the socket of a client that has left just before the main thread selects on it, which ends the server.
  system: wsgi_store.py
- number: 20
  name: zodb-stale-cache
  program: ZODB
  language: Python
  category: storage
  broken: 5.5.1
  fixed: 5.6.0
  reference: ZODB issue 290, in the changelog of 5.6.0
  summary: A transaction that begins during a commit loads old objects and keeps them cached, so later reads are stale.
  system: zodb_store.py
- number: 21
  name: duckdb-appends-to-torn-log
  program: duckdb
  language: C++
  category: storage
  broken: 1.1.3
  fixed: 1.2.0
  reference: DuckDB pull request 14785
  summary: After it replays a torn log, DuckDB appends behind the torn entry, so the next restart discards the later writes or fails.
  system: duckdb_store.py
- number: 22
  name: nats-consumer-skips-messages
  program: nats-server
  language: Go
  category: replication
  broken: 2.10.25
  fixed: 2.10.26
  reference: nats-server pull request 6469, which is commit 66cfd5004 of 2.10.26
  summary: A new consumer leader that gets an acknowledgement for a delivery of the old leader skips ahead, and never delivers the earlier messages again.
  system: nats_cluster.py
  checker: log  # This version also loses appends after a power failure, which involves no consumer.
  not_provoked: An acknowledgement must outlive an election, and an earlier delivery must also be lost. Three short runs with kills or partitions showed no failure.
- number: 23
  name: postgres-merge-loses-update
  program: postgresql
  language: C
  category: storage
  broken: "17.6"
  fixed: "17.7"
  reference: PostgreSQL commit 6ede13d1b5, "Fix concurrent update issue in MERGE" in the release notes of 15.15, which came out with 17.7
  summary: If a row has several concurrent updates, MERGE can retry with an old version of the row and lose the other updates.
  system: postgres_merge.py
- number: 24
  name: sqlite-wal-reset
  program: sqlite
  language: C
  category: storage
  broken: 3.51.2.0
  fixed: 3.51.3.0
  reference: the WAL-reset bug, fixed in SQLite 3.51.3; SQLite's regression test is test/walrestart.test
  summary: A checkpoint misses that another connection has just reset the log, so a later checkpoint skips committed pages.
  system: sqlite_wal.py
  not_provoked: Three connections must meet within a window of one system call. About 13,000 operations with delayed threads showed no failure.
- number: 25
  name: turso-loses-first-log
  program: turso
  language: Rust
  category: storage
  broken: 0.7.2
  fixed: 0.8.0
  reference: Turso pull request 8103
  summary: The first page of a new database is not flushed, so a power failure before the first checkpoint loses every commit.
  system: turso_store.py
- number: 26
  name: etcd-defrag-reuses-file
  program: etcd
  language: Go
  category: storage
  broken: 3.4.3
  fixed: 3.4.7
  reference: etcd pull request 11613, in the changelog of 3.4.4
  summary: A defragmentation reuses the temporary file that an interrupted one left behind, which brings deleted records back.
  system: etcd_maintained.py
- number: 27
  name: aiohttp-connector-deadlock
  program: aiohttp
  language: Python
  category: connection pool
  broken: 3.10.10
  fixed: 3.10.11
  reference: aiohttp issue 9670, in the changelog of 3.10.11
  summary: A request that is cancelled just after it was given a free connection does not wake the next one, so requests keep timing out.
  system: aiohttp_gateway.py
- number: 28
  name: anyio-stream-drops-item
  program: anyio
  language: Python
  category: job queue
  broken: 4.3.0
  fixed: 4.4.0
  reference: AnyIO issue 728, in the changelog of 4.4.0
  summary: A memory stream hands an item to a receiver whose cancellation is pending, and the item is lost.
  system: memory_queues.py
- number: 29
  name: aiorwlock-cancelled-waiter
  program: aiorwlock
  language: Python
  category: lock
  broken: 1.5.0
  fixed: 1.5.1
  reference: the changelog of aiorwlock 1.5.1
  summary: A waiter that is cancelled lowers the count of holders although it never held the lock, so the lock deadlocks.
  system: read_write_lock.py
- number: 30
  name: aiohttp-file-replaced
  program: aiohttp
  language: Python
  category: server
  broken: 3.11.9
  fixed: 3.11.10
  reference: aiohttp issue 10101, in the changelog of 3.11.10
  summary: A file response takes the size before it opens the file, so a file that is replaced in between is sent with the wrong length.
  system: document_server.py
