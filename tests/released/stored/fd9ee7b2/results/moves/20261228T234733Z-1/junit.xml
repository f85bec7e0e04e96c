<?xml version='1.0' encoding='utf-8'?>
<testsuite name="moves" tests="12" failures="0" errors="3" skipped="0" time="2.477" timestamp="2026-12-28T23:47:33.361000Z">
  <properties>
    <property name="seed" value="1" />
    <property name="rerun" value="labrys test --name moves --env sim --nodes 3 --faults partition,kill --moves 3 --time-limit 20 --seed 1" />
    <property name="environment" value="sim" />
    <property name="workload" value="register" />
  </properties>
  <testcase classname="moves" name="linearizable" />
  <testcase classname="moves" name="responses" />
  <testcase classname="moves" name="stats">
    <error type="unknown" message="inconclusive: only 9 operations succeeded, fewer than 10 in the main phase">inconclusive: only 9 operations succeeded, fewer than 10 in the main phase
only 9 operations succeeded, fewer than 10
run longer, raise the rate, or give the cluster more time between faults</error>
  </testcase>
  <testcase classname="moves" name="coverage">
    <error type="unknown" message="inconclusive: kill never took effect">inconclusive: kill never took effect
kill: planned, but never applied
raise --time-limit or lower --fault-interval; faults.jsonl has the details</error>
  </testcase>
  <testcase classname="moves" name="availability" />
  <testcase classname="moves" name="agreement" />
  <testcase classname="moves" name="raft" />
  <testcase classname="moves" name="logs" />
  <testcase classname="moves" name="errors" />
  <testcase classname="moves" name="perf" />
  <testcase classname="moves" name="exercise" />
  <testcase classname="moves" name="evidence">
    <error type="unknown" message="not every fault took effect">not every fault took effect</error>
  </testcase>
</testsuite>
