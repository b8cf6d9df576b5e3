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

type options struct{ id, data, client, peer, bootstrap string }

// node is one member of the cluster.
type node struct {
	options
	raft    *raft.Raft
	machine *machine
	store   *store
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
	config.ShutdownOnRemove = false      // a removed node still answers `status`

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
	if err := store.rehearse(); err != nil {
		return nil, fmt.Errorf("release %s cannot start on this data: %w. Run a release here that knows that level; "+
			"one that does not can follow when `status` shows a level it knows and snapshot_index >= level_index",
			release, err)
	}
	// No connections are kept for later: after a peer has restarted, the first request on each would fail, and with it
	// the first election that needs the vote of that peer.
	transport, err := raft.NewTCPTransportWithLogger(o.peer, nil, 0, 2*time.Second, logger)
	if err != nil {
		return nil, err
	}
	n := &node{options: o, machine: &machine{state: newState()}, store: store}
	n.raft, err = raft.NewRaft(config, n.machine, store, store, store, transport)
	if err != nil {
		return nil, err
	}
	go n.tend()
	return n, nil
}

// tend does what a node owes the cluster besides raft itself. It looks again and again instead of reacting to events,
// so that nothing is forgotten when an attempt fails or the node is killed.
func (n *node) tend() {
	introduced := uint64(0)
	for n.raft.State() != raft.Shutdown {
		if term := n.raft.CurrentTerm(); term != introduced && n.raft.State() == raft.Leader {
			if n.introduce() == nil {
				introduced = term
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

// introduce tells all nodes where clients find the new leader. What the first leader of all says founds the cluster:
// its id, and the oldest level which that leader knows, because other members may be older still.
func (n *node) introduce() error {
	_, err := n.propose(command{Op: opLead, Node: n.id, Client: n.client, Cluster: rand.Text(), To: levels()[0]})
	return err
}

// snapshotLevel takes a snapshot unless one covers the last change of the level. Only then can a release that no
// longer knows the previous level start on this data.
func (n *node) snapshotLevel() {
	changed := n.now().LevelIndex
	if n.snapshotIndex() < changed {
		n.raft.Snapshot().Error() // the next look finds out whether it worked
	}
	n.store.newcomersGetSnapshot.Store(changed > 0 && n.snapshotIndex() >= changed)
}

func (n *node) snapshotIndex() uint64 {
	index, _ := strconv.ParseUint(n.raft.Stats()["last_snapshot_index"], 10, 64)
	return index
}

// now returns the state without the maps in it, which change.
func (n *node) now() (s state) {
	n.machine.view(func(current *state) { s = *current })
	s.Clients, s.Items = nil, nil
	return s
}

// propose returns when the command is committed and applied here.
func (n *node) propose(c command) (outcome, error) {
	if c.Op != opLead && n.now().Cluster == "" {
		return outcome{}, raft.ErrNotLeader // the first leader has not introduced itself yet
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

// neverProposed says of an error from raft that the entry has not reached the log and never will. After any other
// error the entry may still be committed, by this leader or by the next.
func neverProposed(err error) bool {
	return errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrEnqueueTimeout) ||
		errors.Is(err, raft.ErrLeadershipTransferInProgress)
}

// confirm returns without an error if this node was the leader after the call began, and has applied all that was
// committed before. It costs an entry in the log. raft.VerifyLeader would be cheaper, but it counts answers of
// members without a vote, and late answers to heartbeats from before the call: a leader that was paused and replaced
// could still confirm itself and return an old value.
func (n *node) confirm() error {
	_, err := n.propose(command{Op: opRead})
	return err
}

// handOver spares the others an election after a timeout.
func (n *node) handOver() {
	if n.raft.State() == raft.Leader {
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
