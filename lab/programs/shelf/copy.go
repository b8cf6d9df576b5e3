// This file copies and compares data between storage engines.

package main

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"os"

	"github.com/hashicorp/raft"
)

// writeExport exports an engine's data up to index at. That entry must be committed, so that the data cannot
// change during the export.
func writeExport(from engine, at uint64, path string) error {
	newest, snapshotErr := snapshotUntil(from, at)
	votes, votesErr := votesOf(from)
	first, logErr := from.FirstIndex()
	if err := errors.Join(snapshotErr, votesErr, logErr); err != nil {
		return err
	}
	return replaceFile(path, func(to *bufio.Writer) error {
		if newest.Meta.Index > 0 {
			to.Write(record{Snapshot: &newest}.line())
		}
		for _, vote := range votes {
			to.Write(record{Set: &vote}.line())
		}
		err := walk(from, first, at, func(entry *raft.Log) error {
			_, err := to.Write(record{Entry: entry}.line())
			return err
		})
		to.Write(record{End: at}.line())
		return err
	})
}

// readExport loads an export into an empty engine.
func readExport(path string, at uint64, to engine) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	entries, end := batch{to: to}, uint64(0)
	err = readRecords(file, func(r record, _ int) (err error) {
		switch end = r.End; {
		case r.Snapshot != nil:
			_, err = to.saveSnapshot(*r.Snapshot)
		case r.Set != nil:
			err = to.Set([]byte(r.Set.Key), r.Set.Value)
		case r.Entry != nil:
			err = entries.add(r.Entry)
		}
		return err
	})
	if err == nil && (end != at || end == 0) {
		err = fmt.Errorf("%s is not a whole export of entry %d", path, at)
	}
	return errors.Join(err, entries.flush())
}

// catchUp copies missing changes between engines. The caller must block writes. As in Raft log replication,
// it finds the last entry with the same term in both logs and replaces everything after it.
func catchUp(from, to engine) error {
	newest, snapshotErr := snapshotUntil(from, math.MaxUint64)
	target, targetSnapshotErr := snapshotUntil(to, math.MaxUint64)
	votes, votesErr := votesOf(from)
	first, last, logErr := bounds(from)
	targetFirst, targetLast, targetLogErr := bounds(to)
	if err := errors.Join(snapshotErr, targetSnapshotErr, votesErr, logErr, targetLogErr); err != nil {
		return err
	}
	if newest.Meta.Index > target.Meta.Index {
		if _, err := to.saveSnapshot(newest); err != nil {
			return err
		}
	}
	for _, vote := range votes {
		if err := to.Set([]byte(vote.Key), vote.Value); err != nil {
			return err
		}
	}
	// If the first indexes differ, a snapshot from the leader has replaced one log, so no entries are shared.
	shared := uint64(0)
	for index := min(last, targetLast); first == targetFirst && index >= max(first, 1) && shared == 0; index-- {
		var entry, targetEntry raft.Log
		if err := errors.Join(from.GetLog(index, &entry), to.GetLog(index, &targetEntry)); err != nil {
			return err
		}
		if entry.Term == targetEntry.Term {
			shared = index
		}
	}
	if shared < targetLast {
		if err := to.DeleteRange(shared+1, targetLast); err != nil {
			return err
		}
	}
	entries := batch{to: to}
	return errors.Join(walk(from, max(first, shared+1), last, entries.add), entries.flush())
}

// batch groups log entries so that they need only one fsync.
type batch struct {
	to      raft.LogStore
	entries []*raft.Log
}

func (b *batch) add(entry *raft.Log) error {
	if b.entries = append(b.entries, entry); len(b.entries) < 256 {
		return nil
	}
	return b.flush()
}

func (b *batch) flush() error {
	entries := b.entries
	b.entries = nil
	return b.to.StoreLogs(entries)
}

// restore returns the state and membership that a restart would recover from e, up to index at.
func restore(e engine, at uint64) (*state, raft.Configuration, error) {
	newest, err := snapshotUntil(e, at)
	restored, members := newState(), newest.Meta.Configuration
	if err == nil && newest.Meta.Index > 0 {
		restored, err = readState(bytes.NewReader(newest.Content))
	}
	if err != nil {
		return nil, members, err
	}
	err = walk(e, newest.Meta.Index+1, at, func(entry *raft.Log) (err error) {
		switch entry.Type {
		case raft.LogCommand:
			_, _, err = restored.apply(entry.Index, entry.Data)
		case raft.LogConfiguration:
			members = raft.DecodeConfiguration(entry.Data)
		}
		return err
	})
	return restored, members, err
}

// digestOf hashes the log up to index at and the state restored from it. Snapshots are covered only through
// that state, because two engines can have snapshots at different indexes.
func digestOf(e engine, at uint64) (string, error) {
	restored, members, stateErr := restore(e, at)
	first, logErr := e.FirstIndex()
	if err := errors.Join(stateErr, logErr); err != nil {
		return "", err
	}
	sum := sha256.New()
	fmt.Fprintln(sum, restored.digest(), restored.Clients, members)
	err := walk(e, first, at, func(entry *raft.Log) error {
		_, err := fmt.Fprintf(sum, "%d %d %d %x %x\n", entry.Index, entry.Term, entry.Type, entry.Data, entry.Extensions)
		return err
	})
	return fmt.Sprintf("%.16x", sum.Sum(nil)), err
}
