package main

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"math"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

type options struct{ id, data, client, peer, bootstrap, lacking string }

// node is one member of the cluster.
type node struct {
	options
	raft    *raft.Raft
	machine *machine
	store   *store
	// storedCluster identifies the cluster while a node without a quorum cannot apply its log.
	storedCluster string
}

func startNode(o options) (*node, error) {
	// Raft repeats these several times a second for as long as a peer is down.
	var repeated hclog.ExcludeByMessage
	repeated.Add("failed to heartbeat to")
	repeated.Add("failed to appendEntries to")
	logger := hclog.New(&hclog.LoggerOptions{
		Name: "shelf " + o.id, Level: hclog.Error, Output: os.Stderr, Exclude: repeated.Exclude,
	})
	config := raft.DefaultConfig()
	config.LocalID = raft.ServerID(o.id)
	config.Logger = logger
	// With shorter timeouts, a busy test host causes elections.
	config.HeartbeatTimeout = time.Second
	config.ElectionTimeout = time.Second
	config.LeaderLeaseTimeout = time.Second
	config.TrailingLogs = math.MaxUint64 // keep the whole log
	config.ShutdownOnRemove = false      // a removed node still responds to `status`

	var members []raft.Server
	for _, member := range strings.FieldsFunc(o.bootstrap, func(r rune) bool { return r == ',' }) {
		id, peer, ok := strings.Cut(member, "=")
		if !ok {
			return nil, fmt.Errorf("bootstrap: %q is not ID=PEER", member)
		}
		members = append(members, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(peer)})
	}
	store, err := openStore(o.data, members)
	if err != nil {
		return nil, err
	}
	stored, peers, err := store.checkReplay()
	if err != nil {
		return nil, fmt.Errorf("release %s cannot start on this data: %w. Run a release here that knows that level; "+
			"one that does not can follow when `status` shows a level it knows and snapshot_index >= level_index",
			release, err)
	}
	// Connection pooling is disabled. After a peer restarts, the first request on each pooled connection would
	// fail, and so would the first election that needs that peer's vote.
	network := &raft.NetworkTransportConfig{MaxPool: 0, Timeout: 2 * time.Second, Logger: logger}
	if o.lacks("live-membership") {
		network.ServerAddressProvider = startupPeers(peers)
	}
	transport, err := raft.NewTCPTransportWithConfig(o.peer, nil, network)
	if err != nil {
		return nil, err
	}
	n := &node{options: o, machine: &machine{state: newState()}, store: store}
	if o.lacking != "" {
		n.storedCluster = stored.Cluster
	}
	n.raft, err = raft.NewRaft(config, n.machine, store, store, store, transport)
	if err != nil {
		return nil, err
	}
	go n.reconcile()
	return n, nil
}

// reconcile announces leadership and takes snapshots after feature level changes. It polls instead of relying
// on events, so that work is retried after a failure or a restart.
func (n *node) reconcile() {
	announced := uint64(0)
	for n.raft.State() != raft.Shutdown {
		if term := n.raft.CurrentTerm(); term != announced && n.raft.State() == raft.Leader {
			if n.announceLeader() == nil {
				announced = term
				log.Printf("leads in term %d", term)
			}
		}
		n.snapshotLevel()
		select {
		case <-n.raft.LeaderCh():
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// announceLeader replicates the leader's client address. The first announcement also sets the cluster ID and
// the initial feature level, which is the lowest supported one because other members may run older releases.
func (n *node) announceLeader() error {
	_, err := n.propose(command{Op: opLead, Node: n.id, Client: n.client, Cluster: rand.Text(), To: levels()[0]})
	return err
}

// snapshotLevel takes a snapshot unless one covers the last feature level change. A release without support
// for the previous level can start only from such a snapshot.
func (n *node) snapshotLevel() {
	changed := n.now().LevelIndex
	if n.snapshotIndex() < changed {
		n.raft.Snapshot().Error() // the next iteration retries after a failure
	}
	n.store.newcomersGetSnapshot.Store(changed > 0 && n.snapshotIndex() >= changed)
}

func (n *node) snapshotIndex() uint64 {
	index, _ := strconv.ParseUint(n.raft.Stats()["last_snapshot_index"], 10, 64)
	return index
}

// now returns a copy of the state without its maps, which are modified concurrently.
func (n *node) now() (s state) {
	n.machine.view(func(current *state) { s = *current })
	s.Clients, s.Items = nil, nil
	return s
}

// propose returns when the command is committed and applied here.
func (n *node) propose(c command) (outcome, error) {
	if c.Op != opLead && n.now().Cluster == "" {
		return outcome{}, raft.ErrNotLeader // the first leader has not initialized the cluster yet
	}
	data, err := json.Marshal(c)
	if err != nil {
		return outcome{}, err
	}
	future := n.raft.Apply(data, time.Second)
	if err := future.Error(); err != nil {
		return outcome{}, err
	}
	return future.Response().(outcome), nil
}

// neverProposed reports whether err guarantees that the entry was not appended to the log. After any other
// error, this leader or the next may still commit the entry.
func neverProposed(err error) bool {
	return errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrEnqueueTimeout) ||
		errors.Is(err, raft.ErrLeadershipTransferInProgress)
}

// confirm commits a no-op entry, which proves that this node was the leader during the call and has applied
// all earlier commits. raft.VerifyLeader is cheaper, but it counts responses from non-voters and to earlier
// heartbeats, so a paused and deposed leader could pass it and return stale data.
func (n *node) confirm() error {
	_, err := n.propose(command{Op: opRead})
	return err
}

// handOver transfers leadership, so that the other nodes need not wait for an election timeout.
func (n *node) handOver() {
	if n.raft.State() == raft.Leader && !n.lacks("leadership-transfer") {
		if err := n.raft.LeadershipTransfer().Error(); err != nil {
			log.Printf("could not hand over leadership: %v", err)
		}
	}
}

func (n *node) stop() error {
	n.snapshotLevel()
	if err := n.raft.Shutdown().Error(); err != nil {
		return err
	}
	return n.store.Close()
}
