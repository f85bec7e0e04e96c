<?xml version='1.0' encoding='utf-8'?>
<testsuite name="stale" tests="10" failures="1" errors="6" skipped="0" time="2.699" timestamp="2026-12-26T18:36:59.802000Z">
  <properties>
    <property name="seed" value="608512" />
    <property name="rerun" value="labrys test --name stale --env sim --nodes 3 --bug stale-read --faults partition --fault-interval 0.5 --time-limit 4 --rate 30 --concurrency 4 --seed 608512" />
    <property name="environment" value="sim" />
    <property name="workload" value="register" />
    <property name="bug" value="stale-read" />
  </properties>
  <testcase classname="stale" name="linearizable">
    <error type="unknown" message="vacuous: nothing was ever observed: no read succeeded">vacuous: nothing was ever observed: no read succeeded
the run ended at a broken invariant; to judge only what clients saw: --no-invariants</error>
  </testcase>
  <testcase classname="stale" name="stats">
    <error type="unknown" message="vacuous: no read succeeded (1 tried); only 2 operations succeeded, fewer than 10 in the main phase">vacuous: no read succeeded (1 tried); only 2 operations succeeded, fewer than 10 in the main phase
no read succeeded (1 tried)
only 2 operations succeeded, fewer than 10
the run ended at a broken invariant; to judge only what clients saw: --no-invariants</error>
  </testcase>
  <testcase classname="stale" name="coverage">
    <error type="unknown" message="vacuous: partition never took effect">vacuous: partition never took effect
partition: planned, but never applied
the run ended at a broken invariant; to judge only what clients saw: --no-invariants</error>
  </testcase>
  <testcase classname="stale" name="availability">
    <error type="unknown" message="vacuous: no operation succeeded after the last heal; 66.7% answered, worst second 2 ok of 3">vacuous: no operation succeeded after the last heal; 66.7% answered, worst second 2 ok of 3
worst second 2 ok of 3, from 0 s on
the run ended at a broken invariant; to judge only what clients saw: --no-invariants</error>
  </testcase>
  <testcase classname="stale" name="agreement">
    <error type="unknown" message="no node reported its state at the end">no node reported its state at the end
the run ended at a broken invariant; to judge only what clients saw: --no-invariants</error>
  </testcase>
  <testcase classname="stale" name="raft">
    <failure type="invalid" message="Broken Raft invariant (reads): n1 answers from its state at 4, but 5 was committed before the read began (n1, log line 13).">1 broken invariant: reads
Broken Raft invariant (reads): n1 answers from its state at 4, but 5 was committed before the read began (n1, log line 13).</failure>
  </testcase>
  <testcase classname="stale" name="logs" />
  <testcase classname="stale" name="errors" />
  <testcase classname="stale" name="perf" />
  <testcase classname="stale" name="evidence">
    <error type="unknown" message="the run is not whole: it ended before the final reads">the run is not whole: it ended before the final reads
the run ended at a broken invariant; to judge only what clients saw: --no-invariants</error>
  </testcase>
</testsuite>
