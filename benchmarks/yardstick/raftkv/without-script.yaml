# The bugs for which we know no script that shows them to clients, and what such a script would
# need. None of these reasons proves that a script is impossible.
lead-after-step-down: >-
  A vote must arrive after its candidate has seen a later term, and another node must win that term.
cut-on-every-append: >-
  Connections keep requests in order, so the leader repeats only entries that it sends again at once.
  It would have to fail between two such requests.
count-late-success: >-
  An acknowledgement must stay in transit while its leader is deposed, has that entry replaced, and is
  elected again.
count-late-disk: >-
  One flush must last while its node is deposed, has that entry replaced, and is elected again. The
  node stores its vote on the same disk before it can win.
snapshot-newest-members: >-
  A snapshot must be taken during a change of members that another leader then reverts, and the two
  memberships must then form separate majorities.
snapshot-stale-members: >-
  A snapshot must replace an uncommitted change of members, and the two memberships must then form
  separate majorities.
snapshot-older: >-
  A follower must catch up from the log while an older snapshot is still being installed.
snapshot-drops-tail: >-
  A follower must acknowledge entries while it installs an earlier snapshot, and then be the only node
  of a majority that has them.
snapshot-keeps-tail: >-
  The next entries from the leader replace the kept ones, so the follower would have to be elected in
  between.
trust-page-cache: >-
  The log's checksums detect the lost data, so the node refuses to start. labrys excuses that after a
  lost flush, and no client reads a wrong value.
