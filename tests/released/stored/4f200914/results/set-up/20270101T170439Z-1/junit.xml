<?xml version='1.0' encoding='utf-8'?>
<testsuite name="set-up" tests="10" failures="0" errors="0" skipped="0" time="104.438" timestamp="2027-01-01T17:04:39.285000Z">
  <properties>
    <property name="seed" value="1" />
    <property name="rerun" value="labrys test --name set-up --env sim --nodes 1 --system ./hosts.py --workload client --option grow_to=10 --faults kill --fault-timing application --fault-rounds 2 --time-limit 20 --rate 20 --concurrency 3 --seed 1 --setup-seed 2 --native" />
    <property name="environment" value="sim" />
    <property name="workload" value="client" />
  </properties>
  <testcase classname="set-up" name="promises" />
  <testcase classname="set-up" name="stats" />
  <testcase classname="set-up" name="coverage" />
  <testcase classname="set-up" name="availability" />
  <testcase classname="set-up" name="logs" />
  <testcase classname="set-up" name="errors" />
  <testcase classname="set-up" name="perf" />
  <testcase classname="set-up" name="exercise" />
  <testcase classname="set-up" name="evidence" />
  <testcase classname="set-up" name="creations" />
</testsuite>
