<?xml version='1.0' encoding='utf-8'?>
<testsuite name="outages" tests="3" failures="1" errors="0" skipped="0" time="1.765" timestamp="2027-01-05T13:17:07.787Z">
  <properties>
    <property name="seed" value="1" />
    <property name="rerun" value="labrys suite outages.yaml --seed 1" />
    <property name="shard" value="1/1" />
    <property name="commit" value="19a57b543fea204829f0276c32a5494b0030ac5a" />
  </properties>
  <testcase classname="outages" name="brief" time="0.822">
    <system-out>seed       313251
re-run     labrys test --name brief --env sim --nodes 3 --faults kill:leader --fault-interval 1 --time-limit 3 --rate 30 --concurrency 4 --seed 313251
re-check   labrys check results/brief/20270105T131708Z-313251</system-out>
  </testcase>
  <testcase classname="outages" name="long" time="0.679">
    <system-out>seed       271630
re-run     labrys test --name long --env sim --nodes 3 --faults pause:all --fault-interval 1 --time-limit 3 --rate 30 --concurrency 4 --seed 271630
re-check   labrys check results/long/20270105T131708Z-271630</system-out>
  </testcase>
  <testcase classname="outages" name="long: longest_outage_s">
    <failure type="invalid" message="long: the longest outage is 2.2357 s, but the suite sets max_outage_s: 0.1">long: the longest outage is 2.2357 s, but the suite sets max_outage_s: 0.1</failure>
  </testcase>
</testsuite>
