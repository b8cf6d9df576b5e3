package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"math"
	"strings"

	"github.com/hashicorp/raft"
)

// replay implements `shelf replay`. It applies a stopped node's Raft log to an empty state and prints the
// feature level changes, the last index and the digest. Use --until to exclude trailing entries that may be
// uncommitted.
func replay(args []string, out io.Writer) error {
	flags := flag.NewFlagSet("replay", flag.ContinueOnError)
	data := flags.String("data", "", "data directory of a stopped node, or a copy")
	until := flags.Uint64("until", math.MaxUint64, "stop after this entry")
	entries := flags.String("entries", "", "FROM-TO: print these entries")
	if err := flags.Parse(args); err != nil {
		return err
	}
	var from, to uint64
	if *entries != "" {
		if _, err := fmt.Sscanf(*entries, "%d-%d", &from, &to); err != nil {
			return errors.New("--entries wants FROM-TO")
		}
	}
	dir, err := openDirectory(*data)
	if err != nil {
		return err
	}
	defer dir.Close()
	stored, err := dir.open(dir.Serves, true)
	if err != nil {
		return err
	}
	defer stored.Close()
	first, err := stored.FirstIndex()
	if err != nil {
		return err
	}
	if first != 1 {
		return fmt.Errorf("the log here begins at entry %d, because the node got a snapshot from the leader: "+
			"replay the data of another member", first)
	}
	last, err := stored.LastIndex()
	if err != nil {
		return err
	}
	last = min(last, *until)
	s := newState()
	err = walk(stored, 1, last, func(entry *raft.Log) error {
		level := s.Level
		line := fmt.Sprintf("index=%d op=%s", entry.Index, strings.ToLower(strings.TrimPrefix(entry.Type.String(), "Log")))
		if entry.Type == raft.LogCommand {
			c, done, err := s.apply(entry.Index, entry.Data)
			if err != nil {
				return err
			}
			var keys []string
			for _, pair := range c.Pairs {
				keys = append(keys, pair[0])
			}
			line = fmt.Sprintf("index=%d op=%s key=%s etag=%s level=%d",
				entry.Index, c.Op, strings.Join(keys, ","), done.Etag, s.Level)
		}
		if from <= entry.Index && entry.Index <= to {
			fmt.Fprintln(out, line)
		}
		if s.Level != level {
			fmt.Fprintf(out, "index=%d level=%d\n", entry.Index, s.Level)
		}
		return nil
	})
	if err == nil {
		fmt.Fprintf(out, "last_index=%d\ndigest=%s\n", last, s.digest())
	}
	return err
}
