<?xml version='1.0' encoding='utf-8'?>
<testsuite name="from-spec" tests="11" failures="0" errors="0" skipped="0" time="4.131" timestamp="2027-01-05T13:16:58.724000Z">
  <properties>
    <property name="seed" value="3" />
    <property name="rerun" value="labrys test --name from-spec --env sim --nodes 3 --workload set --faults '{kill: {targets: [leader], interval_s: 0.5, hold_s: 0.3}, delay: {}}' --time-limit 3 --rate 30 --concurrency 4 --seed 3" />
    <property name="environment" value="sim" />
    <property name="workload" value="set" />
  </properties>
  <testcase classname="from-spec" name="set-full" />
  <testcase classname="from-spec" name="stats" />
  <testcase classname="from-spec" name="coverage" />
  <testcase classname="from-spec" name="availability" />
  <testcase classname="from-spec" name="agreement" />
  <testcase classname="from-spec" name="raft" />
  <testcase classname="from-spec" name="logs" />
  <testcase classname="from-spec" name="errors" />
  <testcase classname="from-spec" name="perf" />
  <testcase classname="from-spec" name="exercise" />
  <testcase classname="from-spec" name="evidence" />
</testsuite>
