package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

// layout says which storages a data directory has. It is one file that is replaced whole, so that each step of a
// change of storage has happened or has not.
type layout struct {
	Serves string `json:"serves"`
	Other  string `json:"other,omitempty"`
	State  string `json:"state,omitempty"` // of the other one
}

const (
	partial = "partial" // being made, or removed
	made    = "made"    // whole, as of some entry
	fed     = "fed"     // has all that the node has ever confirmed
)

const layoutFile, exportFile, incomingDirectory = "storage.json", "export", "incoming"

// usual is the layout of a directory without that file.
var usual = layout{Serves: "bolt"}

// directory is a data directory that no other process works on.
type directory struct {
	*os.File
	layout
}

func openDirectory(path string) (*directory, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	d := &directory{file, usual}
	if err := errors.Join(d.lock(), d.readLayout()); err != nil {
		file.Close()
		return nil, err
	}
	return d, nil
}

func (d *directory) lock() error {
	for end := time.Now().Add(time.Second); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		if err := syscall.Flock(int(d.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != syscall.EWOULDBLOCK {
			return err
		}
	}
	return fmt.Errorf("%s is in use by another process", d.Name())
}

func (d *directory) path(name string) string { return filepath.Join(d.Name(), name) }

func (d *directory) readLayout() error {
	text, err := os.ReadFile(d.path(layoutFile))
	if errors.Is(err, fs.ErrNotExist) && d.has("journal") != nil {
		return nil
	} else if err != nil {
		return err
	}
	return json.Unmarshal(text, &d.layout)
}

func (d *directory) setLayout(to layout) (err error) {
	if to == usual {
		err = d.remove(layoutFile)
	} else {
		err = replaceFile(d.path(layoutFile), func(w *bufio.Writer) error { return json.NewEncoder(w).Encode(to) })
	}
	if err == nil {
		d.layout = to
	}
	return err
}

func (d *directory) remove(names ...string) error {
	for _, name := range names {
		if err := errors.Join(os.RemoveAll(d.path(name)), d.Sync()); err != nil {
			return err
		}
	}
	return nil
}

// has returns an error unless a whole storage of that engine is there.
func (d *directory) has(name string) error {
	kind, known := engines[name]
	if !known {
		return fmt.Errorf("there is no engine %q", name)
	}
	if _, err := os.Stat(d.path(kind.log)); err != nil {
		return fmt.Errorf("the storage %s is absent or half made: %w", name, err)
	}
	return nil
}

// open makes no storage but the first: a node that began anew on an empty one would have forgotten its vote.
func (d *directory) open(name string, readOnly bool) (engine, error) {
	if err := d.has(name); err != nil && d.layout != usual {
		return nil, err
	}
	return engines[name].open(d.Name(), readOnly)
}
