// View changes and state transfer: both end with a replica that takes the log of its primary.

package main

import (
	"log"
	"time"
)

// enterView is the promise to take no more part in earlier views.
func (r *replica) enterView(view int) {
	r.view = view
	if flaw != "view-not-stored" {
		r.storeView()
	}
	r.resetView()
	log.Printf("changing to view %d", view)
}

func (r *replica) storeView() {
	must(r.disk.replace("view", r.view, r.lastView).Close())
}

func (r *replica) resetView() {
	for _, replied := range r.waiting {
		replied <- Reply{Error: "unknown"}
	}
	r.heard = time.Now()
	r.acks = nil
	r.waiting = map[int]chan Reply{}
	r.leaving = map[int]bool{r.me: true}
	r.offers = map[int]Message{}
}

func (r *replica) onStartViewChange(m Message) {
	if r.isNormal() || r.leaving[m.From] {
		return
	}
	r.leaving[m.From] = true
	if len(r.leaving) == r.quorum() {
		r.heard = time.Now()
	}
	r.send(m.From, Message{Kind: "StartViewChange"})
	r.offerLog()
}

func (r *replica) offerLog() {
	if len(r.leaving) >= r.quorum() && r.primary() != r.me {
		r.send(r.primary(), Message{Kind: "DoViewChange", LastView: r.lastView, Log: &r.log})
	}
}

func (r *replica) onDoViewChange(m Message) {
	if r.isNormal() {
		return
	}
	r.offers[m.From] = m
	if len(r.offers)+1 < r.quorum() {
		return
	}
	own := r.log
	best := Message{LastView: r.lastView, Log: &own}
	for from := range r.peers {
		if offer, ok := r.offers[from]; ok && isNewer(offer, best) {
			best = offer
		}
	}
	r.startView(*best.Log)
	r.broadcast(r.startViewMessage())
}

func isNewer(a, b Message) bool {
	if a.LastView != b.LastView && flaw != "longest-log" {
		return a.LastView > b.LastView
	}
	return a.Log.op() > b.Log.op()
}

func (r *replica) startViewMessage() Message {
	return Message{Kind: "StartView", Commit: r.commit, Log: &r.log}
}

func (r *replica) onGetState(m Message) {
	if r.isPrimary() {
		r.send(m.From, r.startViewMessage())
	}
}

func (r *replica) onStartView(m Message) {
	if !r.isNormal() {
		r.startView(*m.Log)
	} else if m.Log.op() > r.log.op() {
		r.adoptLog(*m.Log)
	}
	r.heard = time.Now()
	r.acknowledge(m)
}

// startView stores the log first: the stored view vouches for it in the next view change.
func (r *replica) startView(l Log) {
	if flaw == "view-before-log" {
		r.becomeNormal()
		r.adoptLog(l)
	} else {
		r.adoptLog(l)
		r.becomeNormal()
	}
}

func (r *replica) becomeNormal() {
	r.lastView = r.view
	r.storeView()
	r.announceView()
}

func (r *replica) announceView() {
	role := "backup"
	if r.isPrimary() {
		role = "primary"
	}
	log.Printf("%s in view %d", role, r.view)
}
