<?xml version='1.0' encoding='utf-8'?>
<testsuite name="stale-bank" tests="9" failures="0" errors="0" skipped="0" time="1.394" timestamp="2026-12-28T23:48:38.873000Z">
  <properties>
    <property name="seed" value="1" />
    <property name="rerun" value="labrys test --name stale-bank --env sim --nodes 1 --system ./db.py --system-option habit=reads-snapshots --workload bank --time-limit 1 --rate 30 --concurrency 2 --seed 1" />
    <property name="environment" value="sim" />
    <property name="workload" value="bank" />
  </properties>
  <testcase classname="stale-bank" name="bank" />
  <testcase classname="stale-bank" name="stats" />
  <testcase classname="stale-bank" name="coverage" />
  <testcase classname="stale-bank" name="availability" />
  <testcase classname="stale-bank" name="logs" />
  <testcase classname="stale-bank" name="errors" />
  <testcase classname="stale-bank" name="perf" />
  <testcase classname="stale-bank" name="evidence" />
  <testcase classname="stale-bank" name="flushes" />
</testsuite>
