<?xml version='1.0' encoding='utf-8'?>
<testsuite name="list-append-partition-kill" tests="9" failures="0" errors="0" skipped="0" time="3.872" timestamp="2026-12-18T18:45:54.116000Z">
  <properties>
    <property name="seed" value="5" />
    <property name="rerun" value="labrys test --env sim --nodes 3 --workload list-append --fault-interval 0.6 --fault-plan '[{at_s: 0.5, hold_s: 0.5, kind: partition, options: {shapes: [isolate-leader]}}, {at_s: 1.4, hold_s: 0.4, kind: kill, options: {targets: [leader]}}]' --time-limit 3 --rate 30 --concurrency 4 --seed 5" />
    <property name="environment" value="sim" />
    <property name="workload" value="list-append" />
  </properties>
  <testcase classname="list-append-partition-kill" name="transactions" />
  <testcase classname="list-append-partition-kill" name="stats" />
  <testcase classname="list-append-partition-kill" name="coverage" />
  <testcase classname="list-append-partition-kill" name="availability" />
  <testcase classname="list-append-partition-kill" name="agreement" />
  <testcase classname="list-append-partition-kill" name="raft" />
  <testcase classname="list-append-partition-kill" name="logs" />
  <testcase classname="list-append-partition-kill" name="errors" />
  <testcase classname="list-append-partition-kill" name="perf" />
</testsuite>
