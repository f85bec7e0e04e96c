<?xml version='1.0' encoding='utf-8'?>
<testsuite name="followers" tests="11" failures="0" errors="1" skipped="0" time="31.480" timestamp="2026-12-28T23:47:42.777000Z">
  <properties>
    <property name="seed" value="1" />
    <property name="rerun" value="labrys test --name followers --env sim --nodes 2 --system ./db.py --time-limit 1 --rate 30 --concurrency 2 --seed 1" />
    <property name="environment" value="sim" />
    <property name="workload" value="register" />
  </properties>
  <testcase classname="followers" name="linearizable" />
  <testcase classname="followers" name="responses" />
  <testcase classname="followers" name="stats" />
  <testcase classname="followers" name="coverage" />
  <testcase classname="followers" name="availability" />
  <testcase classname="followers" name="logs" />
  <testcase classname="followers" name="errors" />
  <testcase classname="followers" name="perf" />
  <testcase classname="followers" name="exercise" />
  <testcase classname="followers" name="evidence">
    <error type="unknown" message="n2 served nothing in the whole run; after the heal, 0 of 300 operations succeeded, mostly with the error not-leader (null)">n2 served nothing in the whole run; after the heal, 0 of 300 operations succeeded, mostly with the error not-leader (null)
see the logs of these nodes; if only the leader serves clients, set followers_refuse = True in the system's class</error>
  </testcase>
  <testcase classname="followers" name="flushes" />
</testsuite>
