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

// store is the data directory of a node as raft sees it: the log, which is never shortened so that it can be replayed
// from its first entry, term and vote, and the newest snapshots. One engine serves; a second one may be fed.
type store struct {
	dir *directory
	// Taken in this order. changing: a step of a change of storage. writing: a write, the layout and fed. reading: serving.
	changing, writing sync.Mutex
	reading           sync.RWMutex
	// Both are nil where the store is opened for a node that is stopped.
	serving, fed engine
	// newcomersGetSnapshot is set while a snapshot covers the last change of the level.
	newcomersGetSnapshot atomic.Bool
}

// openStore makes an unused directory the one of a first member, if there are any.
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
	// A kill may have come between the two halves of a write.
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
		// A kill came between the arrival of a snapshot from the leader and the removal of the log it replaces.
		return s, s.DeleteRange(0, last)
	}
	if last == 0 && len(members) > 0 {
		// The same first entry on every member. raft.BootstrapCluster does this in two writes, and a kill between
		// them would leave a node that never starts.
		first := raft.EncodeConfiguration(raft.Configuration{Servers: members})
		return s, s.StoreLog(&raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: first})
	}
	return s, nil
}

// write returns when both engines have it: so either has all that the node has confirmed, whenever it is killed.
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

// stopFeeding lets the node go on without its second storage, once nobody can cut over to that.
func (s *store) stopFeeding(why error) {
	if err := s.dir.setLayout(layout{s.dir.Serves, s.dir.Other, made}); err != nil {
		log.Fatalf("stopping: %s cannot be fed (%v), and that cannot be noted: %v", s.dir.Other, why, err)
	}
	log.Printf("%s is not fed any more: %v", s.dir.Other, errors.Join(why, s.closeFed()))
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

func read[T any](s *store, look func(engine) (T, error)) (T, error) {
	s.reading.RLock()
	defer s.reading.RUnlock()
	return look(s.serving)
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

// GetLog hides the first entry from a new member that asks the leader for it. The member gets a snapshot instead,
// and so it need not know the levels of the past.
func (s *store) GetLog(index uint64, entry *raft.Log) error {
	if index == 1 && s.newcomersGetSnapshot.Load() {
		return raft.ErrLogNotFound
	}
	s.reading.RLock()
	defer s.reading.RUnlock()
	return s.serving.GetLog(index, entry)
}

// Open gives raft what it sends to peers. That is the same of each engine: bolt alone has the members a second time,
// as snapshots of version 0 had them.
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

// sink collects a snapshot, so that it is one write.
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
		id, err := e.keep(snapshot{k.meta, k.Bytes()})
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

// rehearse applies to a scratch state what raft will apply after the start, and so finds out beforehand whether this
// release can. It must not find out halfway, when others count on this node.
func (s *store) rehearse() error {
	newest, last, err := s.end()
	if err == nil {
		_, _, err = restore(s.serving, max(newest.Index, last))
	}
	return err
}
