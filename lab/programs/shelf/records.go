package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
)

// record is a line of a journal or of an export: its CRC-32, a space, and JSON with one of these fields.
type record struct {
	Entry    *raft.Log  `json:"entry,omitempty"`
	Set      *keyValue  `json:"set,omitempty"`
	Delete   *[2]uint64 `json:"delete,omitempty"` // an inclusive range of log indexes
	Snapshot *snapshot  `json:"snapshot,omitempty"`
	End      uint64     `json:"end,omitempty"` // ends an export and holds its last index
}

type keyValue struct {
	Key   string `json:"key"`
	Value []byte `json:"value"`
}

func (r record) line() []byte {
	text, err := json.Marshal(r)
	if err != nil {
		panic(err)
	}
	return fmt.Appendf(nil, "%08x %s\n", crc32.ChecksumIEEE(text), text)
}

func parseRecord(line []byte) (r record, err error) {
	sum, text, _ := bytes.Cut(bytes.TrimSuffix(line, []byte("\n")), []byte(" "))
	if string(sum) != fmt.Sprintf("%08x", crc32.ChecksumIEEE(text)) {
		return r, errors.New("its checksum is wrong")
	}
	err = json.Unmarshal(text, &r)
	return r, err
}

// readRecords ignores an unterminated last line, which is a torn write that was never acknowledged.
func readRecords(file *os.File, visit func(r record, length int) error) error {
	lines := bufio.NewReader(file)
	for number := 1; ; number++ {
		line, err := lines.ReadBytes('\n')
		if err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		r, err := parseRecord(line)
		if err == nil {
			err = visit(r, len(line))
		}
		if err != nil {
			return fmt.Errorf("line %d of %s: %w", number, file.Name(), err)
		}
	}
}

const unfinished = ".tmp"

// replaceFile replaces a file atomically and durably. The callback may ignore write errors, because
// bufio.Writer reports the first one from Flush.
func replaceFile(path string, write func(*bufio.Writer) error) error {
	file, err := os.Create(path + unfinished)
	if err != nil {
		return err
	}
	to := bufio.NewWriter(file)
	if err := errors.Join(write(to), to.Flush(), file.Sync(), file.Close()); err != nil {
		return errors.Join(err, os.Remove(file.Name()))
	}
	return move(file.Name(), path)
}

func move(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return flushDirectory(filepath.Dir(to))
}

func flushDirectory(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
