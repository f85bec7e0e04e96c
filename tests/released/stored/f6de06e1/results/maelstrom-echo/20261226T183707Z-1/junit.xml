<?xml version='1.0' encoding='utf-8'?>
<testsuite name="maelstrom-echo" tests="10" failures="0" errors="0" skipped="0" time="1.981" timestamp="2026-12-26T18:37:07.423674Z">
  <properties>
    <property name="seed" value="1" />
    <property name="rerun" value="labrys test --env local --nodes 2 --system maelstrom --system-option bin=python3 --system-option args=/srv/echo.py --workload maelstrom-echo --fault-interval 0.5 --time-limit 1 --rate 10 --concurrency 2 --op-timeout 5 --seed 1" />
    <property name="environment" value="local" />
    <property name="workload" value="maelstrom-echo" />
  </properties>
  <testcase classname="maelstrom-echo" name="echo" />
  <testcase classname="maelstrom-echo" name="answers" />
  <testcase classname="maelstrom-echo" name="stats" />
  <testcase classname="maelstrom-echo" name="coverage" />
  <testcase classname="maelstrom-echo" name="availability" />
  <testcase classname="maelstrom-echo" name="messages" />
  <testcase classname="maelstrom-echo" name="logs" />
  <testcase classname="maelstrom-echo" name="errors" />
  <testcase classname="maelstrom-echo" name="perf" />
  <testcase classname="maelstrom-echo" name="evidence" />
</testsuite>
