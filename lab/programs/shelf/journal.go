package main

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/raft"
)

const journalLog, journalSnapshots = "journal.log", "journal-snapshots"

// journal is an append-only storage engine with one record per change and one file per snapshot.
type journal struct {
	dir  string
	file *os.File

	lock    sync.RWMutex
	size    int64
	first   uint64   // the log index of extents[0]
	extents []extent // the location of each log entry in the file
	values  map[string][]byte
	broken  error // set permanently by a failed write, which leaves the end of the file undefined
}

type extent struct {
	offset int64
	length int
}

func openJournal(dir string, readOnly bool) (engine, error) {
	flags := os.O_RDWR | os.O_CREATE
	if readOnly {
		flags = os.O_RDONLY
	}
	file, err := os.OpenFile(filepath.Join(dir, journalLog), flags, 0o600)
	if err != nil {
		return nil, err
	}
	j := &journal{dir: dir, file: file, values: map[string][]byte{}}
	err = readRecords(file, j.indexRecord)
	if err == nil && !readOnly {
		err = errors.Join(file.Truncate(j.size), file.Sync(), os.MkdirAll(j.snapshotPath(""), 0o755))
	}
	if err != nil {
		file.Close()
		return nil, err
	}
	return j, nil
}

// indexRecord applies the file's next record to the in-memory index.
func (j *journal) indexRecord(r record, length int) error {
	next := j.first + uint64(len(j.extents))
	switch {
	case r.Entry != nil:
		if len(j.extents) == 0 {
			j.first = r.Entry.Index
		} else if r.Entry.Index != next {
			return fmt.Errorf("entry %d comes where %d should", r.Entry.Index, next)
		}
		j.extents = append(j.extents, extent{j.size, length})
	case r.Set != nil:
		j.values[r.Set.Key] = r.Set.Value
	case r.Delete != nil:
		from, until := max(r.Delete[0], j.first), min(r.Delete[1]+1, next)
		switch {
		case from >= until:
		case until == next:
			j.extents = j.extents[:from-j.first]
		case from == j.first:
			j.first, j.extents = until, j.extents[until-from:]
		default:
			return errors.New("entries are deleted from the middle of the log")
		}
	default:
		return errors.New("no record of a journal")
	}
	j.size += int64(length)
	return nil
}

func (j *journal) append(records ...record) error {
	j.lock.Lock()
	defer j.lock.Unlock()
	end, text := j.size, []byte{}
	for i := 0; i < len(records) && j.broken == nil; i++ {
		line := records[i].line()
		text = append(text, line...)
		j.broken = j.indexRecord(records[i], len(line))
	}
	if j.broken == nil {
		_, err := j.file.WriteAt(text, end)
		j.broken = errors.Join(err, j.file.Sync())
	}
	return j.broken
}

func (j *journal) FirstIndex() (uint64, error) {
	j.lock.RLock()
	defer j.lock.RUnlock()
	if len(j.extents) == 0 {
		return 0, j.broken
	}
	return j.first, j.broken
}

func (j *journal) LastIndex() (uint64, error) {
	j.lock.RLock()
	defer j.lock.RUnlock()
	if len(j.extents) == 0 {
		return 0, j.broken
	}
	return j.first + uint64(len(j.extents)) - 1, j.broken
}

func (j *journal) GetLog(index uint64, entry *raft.Log) error {
	j.lock.RLock()
	defer j.lock.RUnlock()
	if index < j.first || index-j.first >= uint64(len(j.extents)) {
		return raft.ErrLogNotFound
	}
	at := j.extents[index-j.first]
	line := make([]byte, at.length)
	if _, err := j.file.ReadAt(line, at.offset); err != nil {
		return err
	}
	r, err := parseRecord(line)
	if err != nil || r.Entry == nil {
		return errors.Join(fmt.Errorf("%s has no entry at byte %d", j.file.Name(), at.offset), err)
	}
	*entry = *r.Entry
	return nil
}

func (j *journal) StoreLog(entry *raft.Log) error { return j.append(record{Entry: entry}) }

func (j *journal) StoreLogs(entries []*raft.Log) error {
	records := make([]record, len(entries))
	for i, entry := range entries {
		records[i].Entry = entry
	}
	return j.append(records...)
}

func (j *journal) DeleteRange(from, to uint64) error {
	return j.append(record{Delete: &[2]uint64{from, to}})
}

func (j *journal) Set(key, value []byte) error {
	return j.append(record{Set: &keyValue{string(key), bytes.Clone(value)}})
}

func (j *journal) Get(key []byte) ([]byte, error) {
	j.lock.RLock()
	defer j.lock.RUnlock()
	if value, ok := j.values[string(key)]; ok {
		return value, j.broken
	}
	return nil, errNoKey
}

// SetUint64 uses bolt's encoding, so that values can be copied between the engines unchanged.
func (j *journal) SetUint64(key []byte, value uint64) error {
	return j.Set(key, binary.BigEndian.AppendUint64(nil, value))
}

func (j *journal) GetUint64(key []byte) (uint64, error) {
	value, err := j.Get(key)
	if err != nil {
		return 0, err
	}
	return binary.BigEndian.Uint64(value), nil
}

func (j *journal) snapshotPath(id string) string { return filepath.Join(j.dir, journalSnapshots, id) }

// snapshotIDs returns the newest first.
func (j *journal) snapshotIDs() (ids []string, err error) {
	files, err := os.ReadDir(j.snapshotPath(""))
	for _, file := range slices.Backward(files) {
		if !strings.HasSuffix(file.Name(), unfinished) {
			ids = append(ids, file.Name())
		}
	}
	return ids, err
}

func (j *journal) saveSnapshot(s snapshot) (string, error) {
	s.Meta.ID, s.Meta.Size = fmt.Sprintf("%020d-%020d", s.Meta.Term, s.Meta.Index), int64(len(s.Content))
	err := replaceFile(j.snapshotPath(s.Meta.ID), func(to *bufio.Writer) error {
		_, err := to.Write(record{Snapshot: &s}.line())
		return err
	})
	if err != nil {
		return "", err
	}
	ids, err := j.snapshotIDs()
	for _, id := range ids[min(keptSnapshots, len(ids)):] {
		err = errors.Join(err, os.Remove(j.snapshotPath(id)))
	}
	return s.Meta.ID, err
}

func (j *journal) List() (all []*raft.SnapshotMeta, err error) {
	ids, err := j.snapshotIDs()
	for _, id := range ids {
		meta, _, err := j.Open(id)
		if err != nil {
			return nil, err
		}
		all = append(all, meta)
	}
	return all, err
}

func (j *journal) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	line, err := os.ReadFile(j.snapshotPath(id))
	if err != nil {
		return nil, nil, err
	}
	r, err := parseRecord(line)
	if err != nil || r.Snapshot == nil {
		return nil, nil, errors.Join(fmt.Errorf("%s is no snapshot", j.snapshotPath(id)), err)
	}
	return &r.Snapshot.Meta, io.NopCloser(bytes.NewReader(r.Snapshot.Content)), nil
}

func (j *journal) reread(visit func(engine) error) error {
	fresh, err := openJournal(j.dir, true)
	if err != nil {
		return err
	}
	defer fresh.Close()
	return visit(fresh)
}

func (j *journal) Close() error { return j.file.Close() }
