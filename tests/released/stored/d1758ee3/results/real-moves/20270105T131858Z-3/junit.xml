<?xml version='1.0' encoding='utf-8'?>
<testsuite name="real-moves" tests="10" failures="0" errors="0" skipped="0" time="3.673" timestamp="2027-01-05T13:18:58.500907Z">
  <properties>
    <property name="seed" value="3" />
    <property name="rerun" value="labrys test --name real-moves --env netns --nodes 1 --system ./tidy.py --faults kill --moves 2 --concurrency 1 --seed 3" />
    <property name="environment" value="netns" />
    <property name="workload" value="register" />
  </properties>
  <testcase classname="real-moves" name="linearizable" />
  <testcase classname="real-moves" name="responses" />
  <testcase classname="real-moves" name="stats" />
  <testcase classname="real-moves" name="coverage" />
  <testcase classname="real-moves" name="availability" />
  <testcase classname="real-moves" name="logs" />
  <testcase classname="real-moves" name="errors" />
  <testcase classname="real-moves" name="perf" />
  <testcase classname="real-moves" name="exercise" />
  <testcase classname="real-moves" name="evidence" />
</testsuite>
