<?xml version='1.0' encoding='utf-8'?>
<testsuite name="rw-register" tests="9" failures="0" errors="0" skipped="0" time="3.028" timestamp="2026-12-25T12:14:01.285000Z">
  <properties>
    <property name="seed" value="1" />
    <property name="rerun" value="labrys test --name rw-register --env sim --nodes 3 --workload rw-register --faults partition,power --fault-interval 0.5 --time-limit 2 --rate 20 --concurrency 3 --seed 1" />
    <property name="environment" value="sim" />
    <property name="workload" value="rw-register" />
  </properties>
  <testcase classname="rw-register" name="transactions" />
  <testcase classname="rw-register" name="stats" />
  <testcase classname="rw-register" name="coverage" />
  <testcase classname="rw-register" name="availability" />
  <testcase classname="rw-register" name="agreement" />
  <testcase classname="rw-register" name="raft" />
  <testcase classname="rw-register" name="logs" />
  <testcase classname="rw-register" name="errors" />
  <testcase classname="rw-register" name="perf" />
</testsuite>
