package main

import (
	"bytes"
	"errors"
	"io"
	"log"
	"os"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// store implements Raft's log, stable and snapshot stores. The log is never compacted, so that it can be
// replayed from the start. One engine is active (serving). During a storage change, a second engine (fed)
// also receives every write.
type store struct {
	dir *directory
	// Acquire the locks in this order. changing serializes storage change steps. writing guards writes, the
	// layout and fed. reading guards serving.
	changing, writing sync.Mutex
	reading           sync.RWMutex
	// Both engines are nil if the store was opened for a stopped node.
	serving, fed engine
	// newcomersGetSnapshot is set while a snapshot covers the last change of the level.
	newcomersGetSnapshot atomic.Bool
}

// openStore opens a data directory. If it is unused and members is not empty, it bootstraps the cluster.
func openStore(path string, members []raft.Server) (_ *store, err error) {
	if err := os.MkdirAll(path, 0o755); err != nil {
		return nil, err
	}
	s := &store{}
	if s.dir, err = openDirectory(path); err != nil {
		return nil, err
	}
	if s.serving, err = s.dir.open(s.dir.Serves, false); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	// Resynchronize the engines, because a crash may have interrupted a dual write.
	if s.dir.State == fed {
		if err := s.startFeeding(); err != nil {
			s.stopFeeding(err)
		}
	}
	newest, last, err := s.end()
	if err != nil {
		return nil, err
	}
	if last < newest.Index {
		// The node crashed after receiving a snapshot from the leader, but before removing the log that it
		// replaces.
		return s, s.DeleteRange(0, last)
	}
	if last == 0 && len(members) > 0 {
		// Write the same first entry on every member. raft.BootstrapCluster uses two writes, and a crash between
		// them would leave a node that cannot start.
		first := raft.EncodeConfiguration(raft.Configuration{Servers: members})
		return s, s.StoreLog(&raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: first})
	}
	return s, nil
}

// write applies a change to both engines, so that each contains every acknowledged write after a crash.
func (s *store) write(change func(engine) error) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	if err := change(s.serving); err != nil || s.fed == nil {
		return err
	}
	if err := change(s.fed); err != nil {
		s.stopFeeding(err)
	}
	return nil
}

func (s *store) startFeeding() error {
	other, err := s.dir.open(s.dir.Other, false)
	if err != nil {
		return err
	}
	if err := catchUp(s.serving, other); err != nil {
		return errors.Join(err, other.Close())
	}
	s.fed = other
	return nil
}

// stopFeeding ends dual writes after a failure. It first records the state, which prevents a cutover to the
// stale engine.
func (s *store) stopFeeding(cause error) {
	if err := s.dir.setLayout(layout{s.dir.Serves, s.dir.Other, made}); err != nil {
		log.Fatalf("stopping: %s cannot be fed (%v), and that cannot be noted: %v", s.dir.Other, cause, err)
	}
	log.Printf("%s is not fed any more: %v", s.dir.Other, errors.Join(cause, s.closeFed()))
}

func (s *store) closeFed() (err error) {
	if s.fed != nil {
		err = s.fed.Close()
	}
	s.fed = nil
	return err
}

func (s *store) Close() (err error) {
	s.changing.Lock()
	defer s.changing.Unlock()
	s.writing.Lock()
	defer s.writing.Unlock()
	if s.serving != nil {
		err = s.serving.Close()
	}
	return errors.Join(err, s.closeFed(), s.dir.Close())
}

func read[T any](s *store, visit func(engine) (T, error)) (T, error) {
	s.reading.RLock()
	defer s.reading.RUnlock()
	return visit(s.serving)
}

func (s *store) FirstIndex() (uint64, error)         { return read(s, engine.FirstIndex) }
func (s *store) LastIndex() (uint64, error)          { return read(s, engine.LastIndex) }
func (s *store) List() ([]*raft.SnapshotMeta, error) { return read(s, engine.List) }

func (s *store) Get(key []byte) ([]byte, error) {
	return read(s, func(e engine) ([]byte, error) { return e.Get(key) })
}

func (s *store) GetUint64(key []byte) (uint64, error) {
	return read(s, func(e engine) (uint64, error) { return e.GetUint64(key) })
}

// GetLog hides the first entry after a feature level change. Raft then sends new members a snapshot, so they
// need not support earlier levels.
func (s *store) GetLog(index uint64, entry *raft.Log) error {
	if index == 1 && s.newcomersGetSnapshot.Load() {
		return raft.ErrLogNotFound
	}
	s.reading.RLock()
	defer s.reading.RUnlock()
	return s.serving.GetLog(index, entry)
}

// Open returns a snapshot for peers. It clears the legacy Peers field, which only bolt sets, so that both
// engines send the same data.
func (s *store) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	s.reading.RLock()
	defer s.reading.RUnlock()
	meta, content, err := s.serving.Open(id)
	if err == nil {
		meta.Peers = nil
	}
	return meta, content, err
}

func (s *store) StoreLog(entry *raft.Log) error { return s.StoreLogs([]*raft.Log{entry}) }

func (s *store) StoreLogs(entries []*raft.Log) error {
	return s.write(func(e engine) error { return e.StoreLogs(entries) })
}

func (s *store) DeleteRange(from, to uint64) error {
	return s.write(func(e engine) error { return e.DeleteRange(from, to) })
}

func (s *store) Set(key, value []byte) error {
	return s.write(func(e engine) error { return e.Set(key, value) })
}

func (s *store) SetUint64(key []byte, value uint64) error {
	return s.write(func(e engine) error { return e.SetUint64(key, value) })
}

func (s *store) Create(version raft.SnapshotVersion, index, term uint64, members raft.Configuration,
	membersIndex uint64, _ raft.Transport) (raft.SnapshotSink, error) {
	return &sink{store: s, meta: raft.SnapshotMeta{
		Version: version, Index: index, Term: term, Configuration: members, ConfigurationIndex: membersIndex,
	}}, nil
}

// sink buffers a snapshot so that it is stored in a single write.
type sink struct {
	bytes.Buffer
	store *store
	meta  raft.SnapshotMeta
	ended bool // raft closes twice
}

func (k *sink) ID() string { return k.meta.ID }

func (k *sink) Cancel() error {
	k.ended = true
	return nil
}

func (k *sink) Close() error {
	if k.ended {
		return nil
	}
	k.ended = true
	return k.store.write(func(e engine) error {
		id, err := e.saveSnapshot(snapshot{k.meta, k.Bytes()})
		if e == k.store.serving {
			k.meta.ID = id
		}
		return err
	})
}

// IsMonotonic makes raft remove the whole old log when a snapshot from the leader replaces it. Otherwise entries
// that were never committed could stay below the snapshot, and this node could send them to others as a leader.
func (s *store) IsMonotonic() bool { return true }

// end returns the newest snapshot, or an empty one, and the index of the last entry.
func (s *store) end() (newest raft.SnapshotMeta, last uint64, err error) {
	all, err := s.List()
	if err != nil {
		return newest, 0, err
	}
	if len(all) > 0 {
		newest = *all[0]
	}
	last, err = s.LastIndex()
	return newest, last, err
}

// checkReplay replays the stored data into a temporary state. This detects unsupported entries before the
// node rejoins and the cluster depends on it.
func (s *store) checkReplay() (*state, raft.Configuration, error) {
	newest, last, err := s.end()
	if err != nil {
		return nil, raft.Configuration{}, err
	}
	return restore(s.serving, max(newest.Index, last))
}
