package main

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
)

const boltLog = "raft.db"

// bolt is the Raft library's standard storage engine: a B-tree, and one directory per snapshot.
type bolt struct {
	*raftboltdb.BoltStore
	*raft.FileSnapshotStore
	path   string
	opened os.FileInfo
}

// openBolt skips the snapshot store in read-only mode, because opening that store writes a file.
func openBolt(dir string, readOnly bool) (_ engine, err error) {
	b := &bolt{path: filepath.Join(dir, boltLog)}
	if !readOnly {
		logger := hclog.New(&hclog.LoggerOptions{Name: "shelf", Level: hclog.Error})
		if b.FileSnapshotStore, err = raft.NewFileSnapshotStoreWithLogger(dir, keptSnapshots, logger); err != nil {
			return nil, err
		}
	}
	options := &bbolt.Options{Timeout: time.Second, ReadOnly: readOnly}
	if b.BoltStore, err = raftboltdb.New(raftboltdb.Options{Path: b.path, BoltOptions: options}); err != nil {
		return nil, fmt.Errorf("%s: %w", b.path, err)
	}
	if b.opened, err = os.Stat(b.path); err != nil {
		b.Close()
		return nil, err
	}
	return b, nil
}

func (b *bolt) saveSnapshot(s snapshot) (string, error) {
	m := s.Meta
	// The transport is used only to encode peer addresses.
	sink, err := b.Create(m.Version, m.Index, m.Term, m.Configuration, m.ConfigurationIndex, &raft.NetworkTransport{})
	if err != nil {
		return "", err
	}
	return sink.ID(), encodedState(s.Content).Persist(sink)
}

// reread reuses the open file, which is locked. The file is memory-mapped, so it reflects the data on disk.
func (b *bolt) reread(visit func(engine) error) error {
	now, err := os.Stat(b.path)
	if err != nil {
		return err
	}
	if !os.SameFile(now, b.opened) {
		return fmt.Errorf("%s has been replaced", b.path)
	}
	return visit(b)
}
