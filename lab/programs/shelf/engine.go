package main

import (
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

// engine is one way to keep what a node must not forget: its log, its term and vote, and its newest snapshots.
// What it is given is on disk when the call returns.
type engine interface {
	raft.LogStore
	raft.StableStore
	io.Closer
	// List and Open are those of raft.SnapshotStore.
	List() ([]*raft.SnapshotMeta, error)
	Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error)
	keep(snapshot) (id string, err error)
	// reread shows what a start would find on disk, whatever this process remembers.
	reread(look func(engine) error) error
}

// engines says what each has in the data directory. Its log comes there last and goes first, and nothing starts
// without it.
var engines = map[string]struct {
	log, snapshots string
	open           func(dir string, readOnly bool) (engine, error)
}{
	"bolt":    {boltLog, "snapshots", openBolt},
	"journal": {journalLog, journalSnapshots, openJournal},
}

const keptSnapshots = 2

// errNoKey is known to raft by its text.
var errNoKey = raftboltdb.ErrKeyNotFound

type snapshot struct {
	Meta    raft.SnapshotMeta `json:"meta"`
	Content []byte            `json:"content"`
}

// snapshotUntil returns the newest snapshot that has no later entry in it, or one of entry 0.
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

// votesOf returns all that raft keeps in a stable store, which cannot list its keys.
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

// bounds returns the first entry and the last one; 0 and 0 of an empty log.
func bounds(entries raft.LogStore) (first, last uint64, err error) {
	if first, err = entries.FirstIndex(); err == nil {
		last, err = entries.LastIndex()
	}
	return first, last, err
}

// walk calls visit for the entries from first to last. An empty log begins at 0.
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
