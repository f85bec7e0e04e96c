// Viewstamped is a key-value store, replicated by Viewstamped Replication (Liskov and Cowling,
// 2012). Unlike in the paper each replica keeps its log and its view on disk, so it needs no
// protocol for recovery. Only the primary serves clients, and reads go through the log too.
package main

import (
	"flag"
	"log"
	"net"
	"strings"
)

// flaw names the deliberate bug that is switched on, if any. The folder bugs describes each.
var flaw string

func main() {
	me := flag.Int("replica", 0, "the position of this replica in -hosts, from 0")
	list := flag.String("hosts", "127.0.0.1", "the addresses of all replicas, with commas")
	clientPort := flag.String("port", "8000", "the port for clients")
	peerPort := flag.String("peer-port", "8001", "the port for other replicas")
	dir := flag.String("data", "data", "the folder for journal, checkpoint and view")
	flag.StringVar(&flaw, "flaw", "", "a deliberate bug")
	flag.Parse()
	log.SetFlags(log.Ltime | log.Lmicroseconds)

	hosts := strings.Split(*list, ",")
	peers := make([]peer, len(hosts))
	for i, host := range hosts {
		if i != *me {
			peers[i] = dialPeer(net.JoinHostPort(host, *peerPort))
		}
	}
	r := openReplica(*me, peers, openDisk(*dir))
	go listen(net.JoinHostPort(hosts[*me], *peerPort), r.servePeer)
	go listen(net.JoinHostPort(hosts[*me], *clientPort), r.serveClient)
	go r.takeCheckpoints()
	r.keepTime()
}

// must ends the process over an error: after one of the disk, nobody knows what is on it.
func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
