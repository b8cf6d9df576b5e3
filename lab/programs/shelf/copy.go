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

// writeExport writes what an engine holds up to an entry. That must be committed: then nothing of it changes meanwhile.
func writeExport(from engine, at uint64, path string) error {
	newest, noSnapshot := snapshotUntil(from, at)
	votes, noVotes := votesOf(from)
	first, noLog := from.FirstIndex()
	if err := errors.Join(noSnapshot, noVotes, noLog); err != nil {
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

// readExport fills an empty engine.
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
			_, err = to.keep(*r.Snapshot)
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

// catchUp gives an engine what another has got since they were alike; nobody may write meanwhile. Like a leader with
// a follower it looks for the last entry that has the same term in both, and leaves alone what is before it.
func catchUp(from, to engine) error {
	newest, noSnapshot := snapshotUntil(from, math.MaxUint64)
	own, noOwnSnapshot := snapshotUntil(to, math.MaxUint64)
	votes, noVotes := votesOf(from)
	first, last, noLog := bounds(from)
	ownFirst, ownLast, noOwnLog := bounds(to)
	if err := errors.Join(noSnapshot, noOwnSnapshot, noVotes, noLog, noOwnLog); err != nil {
		return err
	}
	if newest.Meta.Index > own.Meta.Index {
		if _, err := to.keep(newest); err != nil {
			return err
		}
	}
	for _, vote := range votes {
		if err := to.Set([]byte(vote.Key), vote.Value); err != nil {
			return err
		}
	}
	// Logs that begin elsewhere share nothing: a snapshot from the leader has replaced one of them.
	shared := uint64(0)
	for index := min(last, ownLast); first == ownFirst && index >= max(first, 1) && shared == 0; index-- {
		var entry, ownEntry raft.Log
		if err := errors.Join(from.GetLog(index, &entry), to.GetLog(index, &ownEntry)); err != nil {
			return err
		}
		if entry.Term == ownEntry.Term {
			shared = index
		}
	}
	if shared < ownLast {
		if err := to.DeleteRange(shared+1, ownLast); err != nil {
			return err
		}
	}
	entries := batch{to: to}
	return errors.Join(walk(from, max(first, shared+1), last, entries.add), entries.flush())
}

// batch stores many entries with one flush of the disk.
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

// restore returns the state and the members that a start makes of an engine's snapshot and log, up to an entry.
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

// digestOf covers every entry up to that one, and what a start makes of them. The snapshots count by the latter: two
// engines need not have them of the same entries.
func digestOf(e engine, at uint64) (string, error) {
	restored, members, noState := restore(e, at)
	first, noLog := e.FirstIndex()
	if err := errors.Join(noState, noLog); err != nil {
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
