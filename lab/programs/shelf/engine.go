package main

import (
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

// engine stores a node's persistent state: the Raft log, the term and vote, and recent snapshots. Writes are
// durable when the call returns.
type engine interface {
	raft.LogStore
	raft.StableStore
	io.Closer
	// List and Open are those of raft.SnapshotStore.
	List() ([]*raft.SnapshotMeta, error)
	Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error)
	saveSnapshot(snapshot) (id string, err error)
	// reread calls visit with the data that a restart would find on disk, bypassing in-memory state.
	reread(visit func(engine) error) error
}

// engines lists each engine's files. The log is created last and removed first, so its presence marks the
// storage as complete.
var engines = map[string]struct {
	log, snapshots string
	open           func(dir string, readOnly bool) (engine, error)
}{
	"bolt":    {boltLog, "snapshots", openBolt},
	"journal": {journalLog, journalSnapshots, openJournal},
}

const keptSnapshots = 2

// errNoKey must keep this text, because the Raft library matches the message.
var errNoKey = raftboltdb.ErrKeyNotFound

type snapshot struct {
	Meta    raft.SnapshotMeta `json:"meta"`
	Content []byte            `json:"content"`
}

// snapshotUntil returns the newest snapshot at or before index, or an empty snapshot if there is none.
func snapshotUntil(e engine, index uint64) (snapshot, error) {
	all, err := e.List()
	for _, meta := range all {
		if meta.Index <= index {
			_, file, err := e.Open(meta.ID)
			if err != nil {
				return snapshot{}, err
			}
			defer file.Close()
			content, err := io.ReadAll(file)
			return snapshot{*meta, content}, err
		}
	}
	return snapshot{}, err
}

// votesOf returns the term and vote. The keys are hard-coded because a stable store cannot list them.
func votesOf(e engine) ([]keyValue, error) {
	var all []keyValue
	for _, key := range []string{"CurrentTerm", "LastVoteTerm", "LastVoteCand"} {
		value, err := e.Get([]byte(key))
		if err == nil {
			all = append(all, keyValue{key, value})
		} else if !errors.Is(err, errNoKey) {
			return nil, err
		}
	}
	return all, nil
}

// bounds returns the first and last index, which are both 0 for an empty log.
func bounds(entries raft.LogStore) (first, last uint64, err error) {
	if first, err = entries.FirstIndex(); err == nil {
		last, err = entries.LastIndex()
	}
	return first, last, err
}

// walk calls visit for the entries from first to last. A first index of 0 means that the log is empty.
func walk(entries raft.LogStore, first, last uint64, visit func(*raft.Log) error) error {
	for index := first; first > 0 && index <= last; index++ {
		entry := new(raft.Log)
		if err := entries.GetLog(index, entry); err != nil {
			return fmt.Errorf("entry %d: %w", index, err)
		}
		if err := visit(entry); err != nil {
			return err
		}
	}
	return nil
}
