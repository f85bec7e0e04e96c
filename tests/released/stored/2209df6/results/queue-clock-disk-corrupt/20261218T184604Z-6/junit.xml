<?xml version='1.0' encoding='utf-8'?>
<testsuite name="queue-clock-disk-corrupt" tests="9" failures="0" errors="0" skipped="0" time="6.339" timestamp="2026-12-18T18:46:04.963000Z">
  <properties>
    <property name="seed" value="6" />
    <property name="rerun" value="labrys test --env sim --nodes 3 --workload queue --faults clock,disk,corrupt --fault-interval 0.6 --time-limit 3 --rate 30 --concurrency 4 --seed 6" />
    <property name="environment" value="sim" />
    <property name="workload" value="queue" />
  </properties>
  <testcase classname="queue-clock-disk-corrupt" name="total-queue" />
  <testcase classname="queue-clock-disk-corrupt" name="stats" />
  <testcase classname="queue-clock-disk-corrupt" name="coverage" />
  <testcase classname="queue-clock-disk-corrupt" name="availability" />
  <testcase classname="queue-clock-disk-corrupt" name="agreement" />
  <testcase classname="queue-clock-disk-corrupt" name="raft" />
  <testcase classname="queue-clock-disk-corrupt" name="logs" />
  <testcase classname="queue-clock-disk-corrupt" name="errors" />
  <testcase classname="queue-clock-disk-corrupt" name="perf" />
</testsuite>
