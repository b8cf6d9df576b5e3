package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
)

// step is one step of a storage engine change. The sequence is export, import, feed (start dual writes),
// cutover and drop; see README.md. Every step is safe to repeat, even after a crash.
type step struct {
	verb, engine string
	at           uint64 // a log index, or 0 if unspecified
}

func reject(format string, values ...any) error {
	return rejection{409, fmt.Sprintf(format, values...)}
}

// runStep executes a step and returns its output. applied is the node's applied index.
func (s *store) runStep(ctx context.Context, t step, applied uint64) (string, error) {
	if t.verb == "list" {
		now := s.layout()
		if now.Other == "" {
			return fmt.Sprintln(now.Serves, "serving"), nil
		}
		return fmt.Sprintln(now.Serves, "serving") + fmt.Sprintln(now.Other, now.State), nil
	}
	s.changing.Lock()
	defer s.changing.Unlock()
	switch _, known := engines[t.engine]; {
	case ctx.Err() != nil: // a caller that timed out may have requested the opposite step since
		return "", ctx.Err()
	case !known:
		return "", reject("there is no engine %q", t.engine)
	case t.verb == "cutover":
		return "", s.cutOver(t.engine)
	case t.verb != "digest" && t.engine == s.layout().Serves:
		return "", reject("the node serves from %s", t.engine)
	case t.verb == "drop":
		return "", s.drop(t.engine)
	case s.serving == nil:
		return "", reject("%s needs a node that runs", t.verb)
	case t.verb == "import":
		return "", s.importTo(t.engine, t.at)
	case t.verb == "feed":
		return "", s.feed(t.engine)
	case applied < max(t.at, 1):
		return "", fmt.Errorf("the node has not applied entry %d yet", max(t.at, 1))
	case t.verb == "export":
		return fmt.Sprintln(applied), s.exportFor(t.engine, applied)
	case t.verb == "digest":
		at := cmp.Or(t.at, applied)
		digest, err := s.digest(t.engine, at)
		return fmt.Sprintln(at, digest), err
	}
	return "", reject("%q is no step of a change of storage", t.verb)
}

func (s *store) layout() layout {
	s.writing.Lock()
	defer s.writing.Unlock()
	return s.dir.layout
}

// setOther records a state other than fed for the inactive engine, and stops dual writes.
func (s *store) setOther(name, state string) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	if err := s.dir.setLayout(layout{s.dir.Serves, name, state}); err != nil {
		return err
	}
	return s.closeFed()
}

func (s *store) exportFor(name string, at uint64) error {
	if now := s.layout(); now.Other != "" && now.State != partial {
		return reject("%s is there already: drop it first", now.Other)
	}
	if err := s.setOther(name, partial); err != nil {
		return err
	}
	return writeExport(s.serving, at, s.dir.path(exportFile))
}

// importTo builds the engine's files in a staging directory and moves them into place when they are complete.
func (s *store) importTo(name string, at uint64) error {
	if now := s.layout(); now.Other != name {
		return reject("nothing was exported for %s", name)
	} else if now.State != partial {
		return nil
	}
	kind, incoming := engines[name], s.dir.path(incomingDirectory)
	if err := errors.Join(s.dir.remove(kind.log, kind.snapshots, incomingDirectory), os.Mkdir(incoming, 0o755)); err != nil {
		return err
	}
	fresh, err := kind.open(incoming, false)
	if err != nil {
		return err
	}
	if err := errors.Join(readExport(s.dir.path(exportFile), at, fresh), fresh.Close()); err != nil {
		return err
	}
	for _, part := range []string{kind.snapshots, kind.log} {
		if err := move(filepath.Join(incoming, part), s.dir.path(part)); err != nil {
			return err
		}
	}
	if err := s.setOther(name, made); err != nil {
		return err
	}
	return s.dir.remove(incomingDirectory, exportFile)
}

func (s *store) digest(name string, at uint64) (digest string, err error) {
	s.writing.Lock()
	now, target := s.dir.layout, s.fed
	votes, err := votesOf(s.serving)
	s.writing.Unlock()
	switch {
	case err != nil:
		return "", err
	case name == now.Serves:
		target = s.serving
	case name != now.Other || now.State == partial:
		return "", reject("%s is not made", name)
	case target == nil:
		if target, err = s.dir.open(name, false); err != nil {
			return "", err
		}
		defer target.Close()
	}
	err = target.reread(func(found engine) (err error) {
		if now.State == fed {
			err = s.requireVotes(found, votes)
		}
		if err == nil {
			digest, err = digestOf(found, at)
		}
		return err
	})
	return digest, err
}

// requireVotes checks that e has the node's term and vote, which no digest covers. A mismatch is ignored if
// an election changed them during the check.
func (s *store) requireVotes(e engine, before []keyValue) error {
	found, storedErr := votesOf(e)
	after, afterErr := votesOf(s.serving)
	err := errors.Join(storedErr, afterErr)
	if err == nil && reflect.DeepEqual(before, after) && !reflect.DeepEqual(before, found) {
		return errors.New("term and vote on disk are not those of the node")
	}
	return err
}

// feed blocks writes, copies the changes made since the export, and starts dual writes.
func (s *store) feed(name string) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	if s.dir.Other != name || s.dir.State == partial {
		return reject("%s is not made", name)
	}
	if s.fed == nil {
		if err := s.startFeeding(); err != nil {
			return err
		}
	}
	return s.dir.setLayout(layout{s.dir.Serves, name, fed})
}

// cutOver swaps the active and inactive engines. It does not read the active engine, which may be corrupt.
func (s *store) cutOver(name string) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	if s.dir.Serves == name {
		return nil
	}
	if s.dir.Other != name || s.dir.State != fed || s.dir.has(name) != nil {
		return reject("%s is not fed, so it may lack what the node has confirmed", name)
	}
	if err := s.dir.setLayout(layout{name, s.dir.Serves, fed}); err != nil {
		return err
	}
	s.reading.Lock()
	defer s.reading.Unlock()
	s.serving, s.fed = s.fed, s.serving
	return nil
}

func (s *store) drop(name string) error {
	if s.layout().Other != name {
		return nil
	}
	if err := s.setOther(name, partial); err != nil {
		return err
	}
	kind := engines[name]
	if err := s.dir.remove(kind.log, kind.snapshots, incomingDirectory, exportFile, exportFile+unfinished); err != nil {
		return err
	}
	return s.setOther("", "")
}
