<?xml version='1.0' encoding='utf-8'?>
<testsuite name="calls" tests="12" failures="0" errors="0" skipped="0" time="1.449" timestamp="2026-12-28T23:47:35.307000Z">
  <properties>
    <property name="seed" value="1" />
    <property name="rerun" value="labrys test --name calls --env sim --nodes 1 --system ./db.py --workload bank --time-limit 1 --rate 30 --concurrency 2 --seed 1" />
    <property name="environment" value="sim" />
    <property name="workload" value="bank" />
  </properties>
  <testcase classname="calls" name="bank" />
  <testcase classname="calls" name="transfers" />
  <testcase classname="calls" name="responses" />
  <testcase classname="calls" name="stats" />
  <testcase classname="calls" name="coverage" />
  <testcase classname="calls" name="availability" />
  <testcase classname="calls" name="logs" />
  <testcase classname="calls" name="errors" />
  <testcase classname="calls" name="perf" />
  <testcase classname="calls" name="exercise" />
  <testcase classname="calls" name="evidence" />
  <testcase classname="calls" name="flushes" />
</testsuite>
