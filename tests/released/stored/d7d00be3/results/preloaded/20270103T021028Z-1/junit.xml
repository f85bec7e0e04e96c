<?xml version='1.0' encoding='utf-8'?>
<testsuite name="preloaded" tests="10" failures="0" errors="0" skipped="0" time="4.015" timestamp="2027-01-03T02:10:28.581450Z">
  <properties>
    <property name="seed" value="1" />
    <property name="rerun" value="labrys test --name preloaded --env netns --nodes 1 --system ./shelf.py --workload read-write --preload 10 --time-limit 3 --rate 10 --concurrency 2 --seed 1" />
    <property name="environment" value="netns" />
    <property name="workload" value="read-write" />
  </properties>
  <testcase classname="preloaded" name="convergence" />
  <testcase classname="preloaded" name="stats" />
  <testcase classname="preloaded" name="coverage" />
  <testcase classname="preloaded" name="availability" />
  <testcase classname="preloaded" name="logs" />
  <testcase classname="preloaded" name="errors" />
  <testcase classname="preloaded" name="perf" />
  <testcase classname="preloaded" name="exercise" />
  <testcase classname="preloaded" name="preload" />
  <testcase classname="preloaded" name="evidence" />
</testsuite>
