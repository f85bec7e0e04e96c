<?xml version='1.0' encoding='utf-8'?>
<testsuite name="stale" tests="9" failures="1" errors="5" skipped="0" time="2.699" timestamp="2026-12-18T18:47:59.438000Z">
  <properties>
    <property name="seed" value="608512" />
    <property name="rerun" value="labrys test --name stale --env sim --nodes 3 --bug stale-read --faults partition --fault-interval 0.5 --time-limit 4 --rate 30 --concurrency 4 --seed 608512" />
    <property name="environment" value="sim" />
    <property name="workload" value="register" />
    <property name="bug" value="stale-read" />
  </properties>
  <testcase classname="stale" name="linearizable">
    <error type="unknown" message="vacuous: nothing was ever observed: no read succeeded">a longer run, a higher rate, or fewer faults at a time</error>
  </testcase>
  <testcase classname="stale" name="stats">
    <error type="unknown" message="vacuous: no read succeeded (1 tried); only 2 operations succeeded, fewer than 10 in the main phase">no read succeeded (1 tried)
only 2 operations succeeded, fewer than 10
run longer, raise the rate, or leave the cluster some rest between faults</error>
  </testcase>
  <testcase classname="stale" name="coverage">
    <error type="unknown" message="vacuous: never seen to bite: partition">partition: planned, but never applied
a longer time limit or a shorter fault interval; faults.jsonl has the story</error>
  </testcase>
  <testcase classname="stale" name="availability">
    <error type="unknown" message="vacuous: no operation succeeded after the last heal; 66.7% answered, worst second 2 ok of 3">worst second 2 ok of 3, from 0 s on
see the nodes' logs after the heal; or give the cluster longer to recover</error>
  </testcase>
  <testcase classname="stale" name="agreement">
    <error type="unknown" message="no node told its state at the end">let the run come to its end: nodes are asked after recovery</error>
  </testcase>
  <testcase classname="stale" name="raft">
    <failure type="invalid" message="1 broken invariant: reads: n1 answers from the state at 4, and 5 was committed before it was asked (n1 log line 13)">violation: reads: n1 answers from the state at 4, and 5 was committed before it was asked (n1 log line 13)</failure>
  </testcase>
  <testcase classname="stale" name="logs" />
  <testcase classname="stale" name="errors" />
  <testcase classname="stale" name="perf" />
</testsuite>
