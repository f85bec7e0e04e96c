<?xml version='1.0' encoding='utf-8'?>
<testsuite name="lost-transfers" tests="8" failures="0" errors="0" skipped="0" time="1.394" timestamp="2026-12-28T23:48:49.737000Z">
  <properties>
    <property name="seed" value="1" />
    <property name="rerun" value="labrys test --name lost-transfers --env sim --nodes 1 --system ./db.py --system-option habit=drops-transfers --workload bank --time-limit 1 --rate 30 --concurrency 2 --seed 1" />
    <property name="environment" value="sim" />
    <property name="workload" value="bank" />
  </properties>
  <testcase classname="lost-transfers" name="bank" />
  <testcase classname="lost-transfers" name="stats" />
  <testcase classname="lost-transfers" name="coverage" />
  <testcase classname="lost-transfers" name="availability" />
  <testcase classname="lost-transfers" name="logs" />
  <testcase classname="lost-transfers" name="errors" />
  <testcase classname="lost-transfers" name="perf" />
  <testcase classname="lost-transfers" name="evidence" />
</testsuite>
