<?xml version='1.0' encoding='utf-8'?>
<testsuite name="roles" tests="9" failures="0" errors="0" skipped="0" time="2.641" timestamp="2026-12-26T18:37:03.988000Z">
  <properties>
    <property name="seed" value="1" />
    <property name="rerun" value="labrys test --name roles --env sim --roles database=1,app=2 --system ./tiers.py --workload read-write --faults kill:database --fault-interval 0.5 --time-limit 2 --rate 15 --concurrency 2 --seed 1 --native" />
    <property name="environment" value="sim" />
    <property name="workload" value="read-write" />
  </properties>
  <testcase classname="roles" name="linearizable" />
  <testcase classname="roles" name="stats" />
  <testcase classname="roles" name="coverage" />
  <testcase classname="roles" name="availability" />
  <testcase classname="roles" name="logs" />
  <testcase classname="roles" name="errors" />
  <testcase classname="roles" name="perf" />
  <testcase classname="roles" name="evidence" />
  <testcase classname="roles" name="flushes" />
</testsuite>
