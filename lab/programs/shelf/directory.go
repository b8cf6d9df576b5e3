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

// layout records a data directory's active engine (Serves) and inactive engine (Other). Its file is replaced
// atomically, which makes each step of a storage change atomic.
type layout struct {
	Serves string `json:"serves"`
	Other  string `json:"other,omitempty"`
	State  string `json:"state,omitempty"` // the state of the inactive engine
}

const (
	partial = "partial" // being created or removed
	made    = "made"    // complete up to some index, but not receiving writes
	fed     = "fed"     // contains every write that the node has acknowledged
)

const layoutFile, exportFile, incomingDirectory = "storage.json", "export", "incoming"

// defaultLayout applies to a directory without a layout file.
var defaultLayout = layout{Serves: "bolt"}

// directory is an exclusively locked data directory.
type directory struct {
	*os.File
	layout
}

func openDirectory(path string) (*directory, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	d := &directory{file, defaultLayout}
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
	if to == defaultLayout {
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

// has returns an error unless the engine's files are complete.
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

// open creates missing storage only for the default layout. Otherwise, a node could restart on empty storage
// and forget its vote.
func (d *directory) open(name string, readOnly bool) (engine, error) {
	if err := d.has(name); err != nil && d.layout != defaultLayout {
		return nil, err
	}
	return engines[name].open(d.Name(), readOnly)
}
