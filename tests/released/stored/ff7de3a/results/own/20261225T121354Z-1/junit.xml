<?xml version='1.0' encoding='utf-8'?>
<testsuite name="own" tests="7" failures="0" errors="0" skipped="0" time="2.370" timestamp="2026-12-25T12:13:54.834000Z">
  <properties>
    <property name="seed" value="1" />
    <property name="rerun" value="labrys test --name own --env sim --nodes 3 --system ./mydb.py --faults kill --fault-interval 0.5 --time-limit 2 --rate 20 --concurrency 3 --seed 1" />
    <property name="environment" value="sim" />
    <property name="workload" value="register" />
  </properties>
  <testcase classname="own" name="linearizable" />
  <testcase classname="own" name="stats" />
  <testcase classname="own" name="coverage" />
  <testcase classname="own" name="availability" />
  <testcase classname="own" name="logs" />
  <testcase classname="own" name="errors" />
  <testcase classname="own" name="perf" />
</testsuite>
