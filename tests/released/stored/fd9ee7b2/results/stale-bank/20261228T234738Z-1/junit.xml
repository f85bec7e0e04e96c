<?xml version='1.0' encoding='utf-8'?>
<testsuite name="stale-bank" tests="11" failures="1" errors="0" skipped="0" time="1.449" timestamp="2026-12-28T23:47:38.649000Z">
  <properties>
    <property name="seed" value="1" />
    <property name="rerun" value="labrys test --name stale-bank --env sim --nodes 1 --system ./db.py --system-option habit=reads-snapshots --workload bank --time-limit 1 --rate 30 --concurrency 2 --seed 1" />
    <property name="environment" value="sim" />
    <property name="workload" value="bank" />
  </properties>
  <testcase classname="stale-bank" name="bank" />
  <testcase classname="stale-bank" name="transfers">
    <failure type="invalid" message="Wrong balance in k0: n1 answered 108 in account &quot;a0&quot; at 0.716 s, but after the transfers so far the balance must be 98.">5 reads with a wrong balance
Wrong balance in k0: n1 answered 108 in account "a0" at 0.716 s, but after the transfers so far the balance must be 98.
see ops 9, 13, 19, 23, 27, 29
Wrong balance in k0: n1 answered 76 in account "a3" at 0.996 s, but after the transfers so far the balance must be 80.
see ops 31, 33, 35, 37, 41, 43
Wrong balance in k0: n1 answered 119 in account "a1" at 1.251 s, but after the transfers so far the balance must be 121.
see ops 23, 25, 37, 49, 53, 55
Wrong balance in k0: n1 answered 119 in account "a1" at 1.344 s, but after the transfers so far the balance must be 121.
see ops 23, 25, 37, 49, 53, 59
Wrong balance in k0: n1 answered 119 in account "a1" at 1.344 s, but after the transfers so far the balance must be 121.
see ops 23, 25, 37, 49, 53, 60</failure>
  </testcase>
  <testcase classname="stale-bank" name="stats" />
  <testcase classname="stale-bank" name="coverage" />
  <testcase classname="stale-bank" name="availability" />
  <testcase classname="stale-bank" name="logs" />
  <testcase classname="stale-bank" name="errors" />
  <testcase classname="stale-bank" name="perf" />
  <testcase classname="stale-bank" name="exercise" />
  <testcase classname="stale-bank" name="evidence" />
  <testcase classname="stale-bank" name="flushes" />
</testsuite>
