<?xml version='1.0' encoding='utf-8'?>
<testsuite name="suite" tests="3" failures="1" errors="0" skipped="0" time="1.216" timestamp="2026-12-26T18:36:58.826Z">
  <properties>
    <property name="seed" value="1" />
    <property name="rerun" value="labrys suite suite.yaml --seed 1" />
    <property name="shard" value="1/1" />
  </properties>
  <testcase classname="suite" name="register-sim-3" time="0.383">
    <system-out>seed       245844
re-run     labrys test --name register-sim-3 --env sim --nodes 3 --fault-interval 0.5 --time-limit 2 --rate 30 --concurrency 4 --seed 245844
re-check   labrys check results/register-sim-3/20261226T183659Z-245844</system-out>
  </testcase>
  <testcase classname="suite" name="counter-sim-3" time="0.310">
    <system-out>seed       554455
re-run     labrys test --name counter-sim-3 --env sim --nodes 3 --workload counter --fault-interval 0.5 --time-limit 2 --rate 30 --concurrency 4 --seed 554455
re-check   labrys check results/counter-sim-3/20261226T183659Z-554455</system-out>
  </testcase>
  <testcase classname="suite" name="stale" time="0.242">
    <failure type="invalid" message="raft: Broken Raft invariant (reads): n1 answers from its state at 4, but 5 was committed before the read began (n1, log line 13).">verdict INVALID
  linearizable  UNKNOWN  vacuous: nothing was ever observed: no read succeeded
    hint: the run ended at a broken invariant; to judge only what clients saw: --no-invariants
  stats         UNKNOWN  vacuous: no read succeeded (1 tried); only 2 operations succeeded, fewer than 10 in the main phase
    no read succeeded (1 tried)
    only 2 operations succeeded, fewer than 10
  coverage      UNKNOWN  vacuous: partition never took effect
    partition: planned, but never applied
  availability  UNKNOWN  vacuous: no operation succeeded after the last heal; 66.7% answered, worst second 2 ok of 3
    worst second 2 ok of 3, from 0 s on
  agreement     UNKNOWN  no node reported its state at the end
  raft          INVALID  1 broken invariant: reads
    Broken Raft invariant (reads): n1 answers from its state at 4, but 5 was committed before the read began (n1, log line 13).
  logs          valid    no crash in 3 logs
  errors        valid    1 operation without success, 1 kind of error: timeout 1
  perf          valid    1 ok/s; median and 99 % of those: write 2.23/2.33 ms
  evidence      UNKNOWN  the run is not whole: it ended before the final reads</failure>
    <system-out>seed       608512
re-run     labrys test --name stale --env sim --nodes 3 --bug stale-read --faults partition --fault-interval 0.5 --time-limit 4 --rate 30 --concurrency 4 --seed 608512
re-check   labrys check results/stale/20261226T183659Z-608512</system-out>
  </testcase>
</testsuite>
