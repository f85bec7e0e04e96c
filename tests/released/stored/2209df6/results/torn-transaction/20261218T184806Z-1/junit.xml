<?xml version='1.0' encoding='utf-8'?>
<testsuite name="torn-transaction" tests="9" failures="1" errors="0" skipped="0" time="3.773" timestamp="2026-12-18T18:48:06.495000Z">
  <properties>
    <property name="seed" value="1" />
    <property name="rerun" value="labrys test --name torn-transaction --env sim --nodes 3 --bug txn-in-pieces --workload list-append --time-limit 3 --rate 60 --concurrency 5 --seed 1" />
    <property name="environment" value="sim" />
    <property name="workload" value="list-append" />
    <property name="bug" value="txn-in-pieces" />
  </properties>
  <testcase classname="torn-transaction" name="transactions">
    <failure type="invalid" message="not strict-serializable: G-nonadjacent, G-single, G0, G1b, G1c, G2-item, causal-violation, fractured-read, internal, lost-update; no level survives; 185 transactions">internal: op 30 contradicts itself: it read [1,2,3,4,5,6] of key "x4" where its own operations before that leave [1,2,3,4,5] at the end
G1b: op 30 read key "x3" up to 5, in the middle of what op 33 appended
internal: op 69 contradicts itself: it read [1,2,3,4,5,6,7,8,9,10,11,12,13,15,14] of key "x4" where its own operations before that leave [15] at the end
lost-update: op 74 and op 76 both read the same version of key "x4" (16 elements) and both appended to it
internal: op 76 contradicts itself: it read [1,2,3,4,5,6,7,8,9,10,11,12,13,15,14,16,17] of key "x4" where its own operations before that leave [1,2,3,4,5,6,7,8,9,10,11,12,13,15,14,16] at the end
lost-update: op 99 and op 101 both read the same version of key "x4" (24 elements) and both appended to it
G1b: op 158 read key "x4" up to 50, in the middle of what op 157 appended
G1b: op 159 read key "x4" up to 50, in the middle of what op 157 appended
lost-update: op 311 and op 312 both read the same version of key "x5" (16 elements) and both appended to it
G0: writes of two transactions were mixed
  T1 --ww--&gt; T2 --ww--&gt; T1
  T1 = op 290 process 0 [["r","x5",[1,2,3,4,6,5,7,8,9]],["append","x5",10],["append","x5",11],["append","x5",12]] at 3.16 s
  T2 = op 293 process 1 [["append","x5",15]] at 3.14 s
  T1 came before T2 (ww): T1 appended 11 to key "x5" before T2 appended 15: it was read as [..,6,5,7,8,9,10,11,15]
  T2 came, too, before T1 (ww): T2 appended 15 to key "x5" before T1 appended 12: it was read as [..,5,7,8,9,10,11,15,12]: a contradiction
G1c: transactions saw each other's writes in a circle
  T1 --wr--&gt; T2 --ww--&gt; T1
  T1 = op 327 process 3 [["append","x3",46],["append","x2",31],["r","x5",[1,2,3,4,6,5,7,8,9,10,11,15,12,13,14,16,17,18,19,20,21,23,22]],["append","x5",24]] at 3.54 s
  T2 = op 330 process 0 [["r","x3",[1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23,24,25,26,27,28,29,30,31,32,33,34,35,36,37,38,39,40,41,42,43,44,45,46]],["append","x5",25],["r","x3",[1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23,24,25,26,27,28,29,30,31,32,33,34,35,36,37,38,39,40,41,42,43,44,45,46]],["r","x5",[1,2,3,4,6,5,7,8,9,10,11,15,12,13,14,16,17,18,19,20,21,23,22,25,24]]] at 3.54 s
  T1 came before T2 (wr): T1 appended 46 to key "x3", T2 read [..,39,40,41,42,43,44,45,46]
  T2 came, too, before T1 (ww): T2 appended 25 to key "x5" before T1 appended 24: it was read as [..,18,19,20,21,23,22,25,24]: a contradiction
G-single: a transaction missed what came before something that it saw
  T1 --rw--&gt; T2 --ww--&gt; T1
  T1 = op 327 process 3 [["append","x3",46],["append","x2",31],["r","x5",[1,2,3,4,6,5,7,8,9,10,11,15,12,13,14,16,17,18,19,20,21,23,22]],["append","x5",24]] at 3.54 s
  T2 = op 330 process 0 [["r","x3",[1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23,24,25,26,27,28,29,30,31,32,33,34,35,36,37,38,39,40,41,42,43,44,45,46]],["append","x5",25],["r","x3",[1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23,24,25,26,27,28,29,30,31,32,33,34,35,36,37,38,39,40,41,42,43,44,45,46]],["r","x5",[1,2,3,4,6,5,7,8,9,10,11,15,12,13,14,16,17,18,19,20,21,23,22,25,24]]] at 3.54 s
  T1 came before T2 (rw): T1 read [..,16,17,18,19,20,21,23,22] of key "x5", without 25, which T2 appended
  T2 came, too, before T1 (ww): T2 appended 25 to key "x5" before T1 appended 24: it was read as [..,18,19,20,21,23,22,25,24]: a contradiction
G-nonadjacent: transactions each missed what others saw, which snapshots cannot explain
  T1 --rw--&gt; T2 --wr--&gt; T3 --rw--&gt; T4 --ww--&gt; T1
  T1 = op 249 process 0 [["append","x2",25],["r","x4",[1,2,3,4,5,6,7,8,9,10,11,12,13,15,14,16,17,18,19,20,21,22,23,24,26,27,25,28,29,30,32,31,35,33,34,36,38,37,39,40,41,42,43,44,46,45,47,48,49,50,51,53,52,54,55,56,57,58,59,60,61,62,63,64,65,66,67,68,70,69,71,72,73,74,75,76,77,78,79,80,81,82,83,84,85,86,87,89,88,90]],["append","x4",92],["append","x4",93]] at 2.84 s
  T2 = op 250 process 2 [["append","x4",94]] at 2.81 s
  T3 = op 253 process 2 [["r","x4",[1,2,3,4,5,6,7,8,9,10,11,12,13,15,14,16,17,18,19,20,21,22,23,24,26,27,25,28,29,30,32,31,35,33,34,36,38,37,39,40,41,42,43,44,46,45,47,48,49,50,51,53,52,54,55,56,57,58,59,60,61,62,63,64,65,66,67,68,70,69,71,72,73,74,75,76,77,78,79,80,81,82,83,84,85,86,87,89,88,90,94]],["r","x2",[1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23,24,25]]] at 2.83 s
  T4 = op 248 process 3 [["append","x4",89],["r","x3",[1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23,24,25,26,27,28,29,30,31,32,33,34,35,36,37,38,39]],["append","x4",90],["append","x4",91]] at 2.83 s
  T1 came before T2 (rw): T1 read [..,83,84,85,86,87,89,88,90] of key "x4", without 94, which T2 appended
  T2 came before T3 (wr): T2 appended 94 to key "x4", T3 read [..,84,85,86,87,89,88,90,94]
  T3 came before T4 (rw): T3 read [..,84,85,86,87,89,88,90,94] of key "x4", without 91, which T4 appended
  T4 came, too, before T1 (ww): T4 appended 91 to key "x4" before T1 appended 92: it was read as [..,86,87,89,88,90,94,91,92]: a contradiction
G2-item: transactions each missed what the other wrote
  T1 --rw--&gt; T2 --rw--&gt; T3 --wr--&gt; T1
  T1 = op 159 process 3 [["r","x2",[1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17]],["r","x4",[1,2,3,4,5,6,7,8,9,10,11,12,13,15,14,16,17,18,19,20,21,22,23,24,26,27,25,28,29,30,32,31,35,33,34,36,38,37,39,40,41,42,43,44,46,45,47,48,49,50]],["r","x2",[1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17]]] at 2.10 s
  T2 = op 158 process 2 [["r","x4",[1,2,3,4,5,6,7,8,9,10,11,12,13,15,14,16,17,18,19,20,21,22,23,24,26,27,25,28,29,30,32,31,35,33,34,36,38,37,39,40,41,42,43,44,46,45,47,48,49,50]],["append","x2",18],["append","x3",23]] at 2.11 s
  T3 = op 157 process 1 [["append","x4",50],["append","x2",17],["append","x4",51],["append","x3",22]] at 2.11 s
  T1 came before T2 (rw): T1 read [..,10,11,12,13,14,15,16,17] of key "x2", without 18, which T2 appended
  T2 came before T3 (rw): T2 read [..,43,44,46,45,47,48,49,50] of key "x4", without 51, which T3 appended
  T3 came, too, before T1 (wr): T3 appended 17 to key "x2", T1 read [..,10,11,12,13,14,15,16,17]: a contradiction
fractured-read: a transaction saw one part of another and missed the rest
  T1 --rw--&gt; T2 --wr--&gt; T1
  T1 = op 312 process 4 [["r","x5",[1,2,3,4,6,5,7,8,9,10,11,15,12,13,14,16]],["append","x5",18],["r","x2",[1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23,24,25,26,27,28,29]],["r","x5",[1,2,3,4,6,5,7,8,9,10,11,15,12,13,14,16,17,18,19]]] at 3.40 s
  T2 = op 311 process 3 [["append","x2",29],["r","x5",[1,2,3,4,6,5,7,8,9,10,11,15,12,13,14,16]],["append","x5",17],["append","x1",13]] at 3.37 s
  T1 came before T2 (rw): T1 read [..,9,10,11,15,12,13,14,16] of key "x5", without 17, which T2 appended
  T2 came, too, before T1 (wr): T2 appended 29 to key "x2", T1 read [..,22,23,24,25,26,27,28,29]: a contradiction
causal-violation: a transaction saw an effect without its cause: the cycle of fractured-read</failure>
  </testcase>
  <testcase classname="torn-transaction" name="stats" />
  <testcase classname="torn-transaction" name="coverage" />
  <testcase classname="torn-transaction" name="availability" />
  <testcase classname="torn-transaction" name="agreement" />
  <testcase classname="torn-transaction" name="raft" />
  <testcase classname="torn-transaction" name="logs" />
  <testcase classname="torn-transaction" name="errors" />
  <testcase classname="torn-transaction" name="perf" />
</testsuite>
