<?xml version='1.0' encoding='utf-8'?>
<testsuite name="promises" tests="10" failures="0" errors="0" skipped="0" time="1.414" timestamp="2026-12-28T23:47:49.979000Z">
  <properties>
    <property name="seed" value="1" />
    <property name="rerun" value="labrys test --name promises --env sim --nodes 1 --system ./notes.py:Notebook --system-option habit=warms-up --workload notes --time-limit 1 --rate 30 --concurrency 2 --seed 1" />
    <property name="environment" value="sim" />
    <property name="workload" value="notes" />
  </properties>
  <testcase classname="promises" name="promises" />
  <testcase classname="promises" name="stats" />
  <testcase classname="promises" name="coverage" />
  <testcase classname="promises" name="availability" />
  <testcase classname="promises" name="logs" />
  <testcase classname="promises" name="errors" />
  <testcase classname="promises" name="perf" />
  <testcase classname="promises" name="exercise" />
  <testcase classname="promises" name="evidence" />
  <testcase classname="promises" name="flushes" />
</testsuite>
