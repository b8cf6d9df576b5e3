package main

import (
	"encoding/json"
	"io"
	"log"
	"sync"

	"github.com/hashicorp/raft"
)

// machine adapts the replicated state to the raft.FSM interface.
type machine struct {
	lock  sync.RWMutex
	state *state
	// cut is excluded from snapshots, so that every node computes its own digest.
	cut cut
}

// cut is the digest of this node's state at an opCut entry.
type cut struct {
	index  uint64
	digest string
}

// view calls visit with the state under the read lock.
func (m *machine) view(visit func(*state)) {
	m.lock.RLock()
	defer m.lock.RUnlock()
	visit(m.state)
}

func (m *machine) Apply(entry *raft.Log) any {
	m.lock.Lock()
	defer m.lock.Unlock()
	c, done, err := m.state.apply(entry.Index, entry.Data)
	if err != nil {
		log.Fatalf("stopping before this node differs from the others: %v", err)
	}
	if c.Op == opCut {
		m.cut = cut{entry.Index, m.state.digest()}
	}
	return done
}

// StoreConfiguration advances the applied index for a membership change. Without this method, Raft could not
// take a snapshot between that entry and the next command.
func (m *machine) StoreConfiguration(index uint64, _ raft.Configuration) {
	m.lock.Lock()
	defer m.lock.Unlock()
	m.state.Index = index
}

func (m *machine) Snapshot() (raft.FSMSnapshot, error) {
	m.lock.RLock()
	defer m.lock.RUnlock()
	text, err := json.Marshal(m.state)
	return encodedState(text), err
}

func (m *machine) Restore(from io.ReadCloser) error {
	restored, err := readState(from)
	if err != nil {
		// Returning the error would make Raft fall back to an older snapshot.
		log.Fatalf("stopping: %v", err)
	}
	m.lock.Lock()
	defer m.lock.Unlock()
	m.state = restored
	return nil
}

// encodedState is the serialized state, which implements raft.FSMSnapshot.
type encodedState []byte

func (f encodedState) Persist(to raft.SnapshotSink) error {
	if _, err := to.Write(f); err != nil {
		to.Cancel()
		return err
	}
	return to.Close()
}

func (f encodedState) Release() {}
