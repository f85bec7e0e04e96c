<?xml version='1.0' encoding='utf-8'?>
<testsuite name="swept" tests="9" failures="0" errors="0" skipped="0" time="2.449" timestamp="2027-01-05T13:17:13.785000Z">
  <properties>
    <property name="seed" value="1" />
    <property name="rerun" value="labrys test --name swept --env sim --nodes 1 --system ./tidy.py --workload read-write --option level=eventual --option cas=true --faults '{sweep: {every_writes: 5}}' --time-limit 2 --rate 30 --concurrency 3 --patient-timeout 5 --seed 1" />
    <property name="environment" value="sim" />
    <property name="workload" value="read-write" />
  </properties>
  <testcase classname="swept" name="convergence" />
  <testcase classname="swept" name="stats" />
  <testcase classname="swept" name="coverage" />
  <testcase classname="swept" name="availability" />
  <testcase classname="swept" name="logs" />
  <testcase classname="swept" name="errors" />
  <testcase classname="swept" name="perf" />
  <testcase classname="swept" name="exercise" />
  <testcase classname="swept" name="evidence" />
</testsuite>
