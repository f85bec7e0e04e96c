<?xml version='1.0' encoding='utf-8'?>
<testsuite name="counter-sim-3" tests="12" failures="0" errors="0" skipped="0" time="2.977" timestamp="2027-01-03T02:10:16.965000Z">
  <properties>
    <property name="seed" value="554455" />
    <property name="rerun" value="labrys test --name counter-sim-3 --env sim --nodes 3 --workload counter --fault-interval 0.5 --time-limit 2 --rate 30 --concurrency 4 --seed 554455" />
    <property name="environment" value="sim" />
    <property name="workload" value="counter" />
  </properties>
  <testcase classname="counter-sim-3" name="linearizable" />
  <testcase classname="counter-sim-3" name="responses" />
  <testcase classname="counter-sim-3" name="stats" />
  <testcase classname="counter-sim-3" name="coverage" />
  <testcase classname="counter-sim-3" name="availability" />
  <testcase classname="counter-sim-3" name="agreement" />
  <testcase classname="counter-sim-3" name="raft" />
  <testcase classname="counter-sim-3" name="logs" />
  <testcase classname="counter-sim-3" name="errors" />
  <testcase classname="counter-sim-3" name="perf" />
  <testcase classname="counter-sim-3" name="exercise" />
  <testcase classname="counter-sim-3" name="evidence" />
</testsuite>
