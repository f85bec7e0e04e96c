<?xml version='1.0' encoding='utf-8'?>
<testsuite name="asserts" tests="9" failures="0" errors="0" skipped="0" time="1.394" timestamp="2026-12-28T23:48:44.602000Z">
  <properties>
    <property name="seed" value="1" />
    <property name="rerun" value="labrys test --name asserts --env sim --nodes 1 --system ./db.py --system-option habit=warms-up --time-limit 1 --rate 30 --concurrency 2 --seed 1" />
    <property name="environment" value="sim" />
    <property name="workload" value="register" />
  </properties>
  <testcase classname="asserts" name="linearizable" />
  <testcase classname="asserts" name="stats" />
  <testcase classname="asserts" name="coverage" />
  <testcase classname="asserts" name="availability" />
  <testcase classname="asserts" name="logs" />
  <testcase classname="asserts" name="errors" />
  <testcase classname="asserts" name="perf" />
  <testcase classname="asserts" name="evidence" />
  <testcase classname="asserts" name="flushes" />
</testsuite>
