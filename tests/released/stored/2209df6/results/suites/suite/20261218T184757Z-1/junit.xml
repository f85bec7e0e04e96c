<?xml version='1.0' encoding='utf-8'?>
<testsuite name="suite" tests="3" failures="1" errors="0" skipped="0" time="2.675" timestamp="2026-12-18T18:47:57.119Z">
  <properties>
    <property name="seed" value="1" />
    <property name="rerun" value="labrys suite suite.yaml --seed 1" />
    <property name="shard" value="1/1" />
  </properties>
  <testcase classname="suite" name="register-sim-3" time="0.882">
    <system-out>seed       245844
re-run     labrys test --name register-sim-3 --env sim --nodes 3 --fault-interval 0.5 --time-limit 2 --rate 30 --concurrency 4 --seed 245844
re-check   labrys check runs/register-sim-3/20261218T184757Z-245844</system-out>
  </testcase>
  <testcase classname="suite" name="counter-sim-3" time="0.947">
    <system-out>seed       554455
re-run     labrys test --name counter-sim-3 --env sim --nodes 3 --workload counter --fault-interval 0.5 --time-limit 2 --rate 30 --concurrency 4 --seed 554455
re-check   labrys check runs/counter-sim-3/20261218T184758Z-554455</system-out>
  </testcase>
  <testcase classname="suite" name="stale" time="0.776">
    <failure type="invalid" message="raft: 1 broken invariant: reads: n1 answers from the state at 4, and 5 was committed before it was asked (n1 log line 13)">verdict INVALID
  linearizable  UNKNOWN  vacuous: nothing was ever observed: no read succeeded
    hint: a longer run, a higher rate, or fewer faults at a time
  stats         UNKNOWN  vacuous: no read succeeded (1 tried); only 2 operations succeeded, fewer than 10 in the main phase
    hint: run longer, raise the rate, or leave the cluster some rest between faults
    no read succeeded (1 tried)
    only 2 operations succeeded, fewer than 10
  coverage      UNKNOWN  vacuous: never seen to bite: partition
    hint: a longer time limit or a shorter fault interval; faults.jsonl has the story
    partition: planned, but never applied
  availability  UNKNOWN  vacuous: no operation succeeded after the last heal; 66.7% answered, worst second 2 ok of 3
    hint: see the nodes' logs after the heal; or give the cluster longer to recover
    worst second 2 ok of 3, from 0 s on
  agreement     UNKNOWN  no node told its state at the end
    hint: let the run come to its end: nodes are asked after recovery
  raft          INVALID  1 broken invariant: reads: n1 answers from the state at 4, and 5 was committed before it was asked (n1 log line 13)
    violation: reads: n1 answers from the state at 4, and 5 was committed before it was asked (n1 log line 13)
  logs          valid    nothing suspicious in 3 logs
  errors        valid    1 operation without success, 1 kind of error
  perf          valid    1 ok/s; median and 99 % of those: write 2.23/2.33 ms</failure>
    <system-out>seed       608512
re-run     labrys test --name stale --env sim --nodes 3 --bug stale-read --faults partition --fault-interval 0.5 --time-limit 4 --rate 30 --concurrency 4 --seed 608512
re-check   labrys check runs/stale/20261218T184759Z-608512</system-out>
  </testcase>
</testsuite>
