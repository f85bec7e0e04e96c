// Normal operation: the primary orders requests, and executes each when a quorum has it on disk.

package main

import (
	"slices"
	"time"
)

const requestTimeout = 5 * time.Second

func (r *replica) submit(request Request) Reply {
	replied := make(chan Reply, 1)
	if flaw == "blocked-reply" {
		replied = make(chan Reply)
	}
	if reply, isDone := r.prepare(request, replied); isDone {
		return reply
	}
	timeout := time.NewTimer(requestTimeout)
	defer timeout.Stop()
	select {
	case reply := <-replied:
		return reply
	case <-timeout.C:
		return Reply{Error: "unknown"}
	}
}

// prepare returns the reply to a request, or sees to it that it comes later.
func (r *replica) prepare(request Request, replied chan Reply) (reply Reply, isDone bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case !r.isNormal():
		return Reply{Error: "view-change"}, true
	case !r.isPrimary():
		return Reply{Error: "not-primary"}, true
	case flaw == "stale-read" && len(request.Steps) == 1 && request.Steps[0].F == "get":
		return r.state.execute(request), true
	}
	op := r.log.op() + 1
	r.appendEntry(Entry{op, request})
	r.journal.flush() // first, so that a primary may keep its view after a restart
	r.broadcast(Message{Kind: "Prepare", Op: op, Commit: r.commit, Request: &request})
	r.waiting[op] = replied
	if r.quorum() == 1 {
		r.executeUpTo(op)
	}
	return Reply{}, false
}

// onPrimary handles Prepare, and Commit, which is the heartbeat.
func (r *replica) onPrimary(m Message) {
	r.heard = time.Now()
	if flaw == "gap-accepted" && r.isNormal() && m.Kind == "Prepare" && m.Op > r.log.op() {
		m.Op = r.log.op() + 1
	}
	if r.isNormal() && m.Kind == "Prepare" && m.Op == r.log.op()+1 {
		r.appendEntry(Entry{m.Op, *m.Request})
		if flaw == "ack-before-flush" {
			defer r.journal.flush()
		} else {
			r.journal.flush()
		}
	}
	if !r.isNormal() || m.Op > r.log.op() {
		r.send(m.From, Message{Kind: "GetState"})
		return
	}
	r.acknowledge(m)
}

func (r *replica) acknowledge(m Message) {
	r.send(m.From, Message{Kind: "PrepareOK", Op: r.log.op()})
	r.executeUpTo(m.Commit)
}

func (r *replica) onPrepareOK(m Message) {
	if !r.isPrimary() || m.Op <= r.commit {
		return
	}
	r.acks = slices.DeleteFunc(r.acks, func(old Message) bool {
		return old.Op <= r.commit || old.From == m.From && flaw != "duplicate-ack"
	})
	r.acks = append(r.acks, m)
	slices.SortFunc(r.acks, func(a, b Message) int { return b.Op - a.Op })
	if backups := r.quorum() - 1; len(r.acks) >= backups {
		r.executeUpTo(r.acks[backups-1].Op)
	}
}

func (r *replica) executeUpTo(op int) {
	for r.commit < min(op, r.log.op()) {
		reply := r.state.execute(r.log.after(r.commit)[0].Request)
		r.commit++
		if replied, ok := r.waiting[r.commit]; ok {
			replied <- reply
			delete(r.waiting, r.commit)
		}
		r.committed.Signal()
	}
}
