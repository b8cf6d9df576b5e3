// This file implements --lacks, which removes features that many Raft services do not have.

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/raft"
)

func (o options) lacks(feature string) bool {
	return slices.Contains(strings.Split(o.lacking, ","), feature)
}

// startupPeers lets a node connect only to the members that it had stored when it started.
type startupPeers raft.Configuration

func (p startupPeers) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	for _, server := range p.Servers {
		if server.ID == id {
			return server.Address, nil
		}
	}
	return "unknown until restart", nil // after an error, Raft would use the current configuration
}

// image is the initial data of a member.
type image struct {
	Term     uint64
	Snapshot snapshot
	Entries  []*raft.Log
}

// image needs no leader, because a cluster may have no quorum until its new member is filled.
func (n *node) image(http.ResponseWriter, *http.Request) (any, error) {
	n.store.writing.Lock()
	defer n.store.writing.Unlock()
	newest, snapshotErr := snapshotUntil(n.store.serving, math.MaxUint64)
	first, last, logErr := bounds(n.store.serving)
	content := &image{Term: n.raft.CurrentTerm(), Snapshot: newest}
	return content, errors.Join(snapshotErr, logErr, walk(n.store.serving, first, last, func(entry *raft.Log) error {
		content.Entries = append(content.Entries, entry)
		return nil
	}))
}

// install moves the log into place last, because its presence marks the data as complete.
func (i image) install(data string) error {
	incoming, snapshots := filepath.Join(data, incomingDirectory), engines["bolt"].snapshots
	if err := errors.Join(os.RemoveAll(incoming), os.RemoveAll(filepath.Join(data, snapshots))); err != nil {
		return err
	}
	stored, err := openBolt(incoming, false)
	if err != nil {
		return err
	}
	if i.Snapshot.Meta.Index > 0 {
		_, err = stored.saveSnapshot(i.Snapshot)
	}
	err = errors.Join(err, stored.StoreLogs(i.Entries), stored.SetUint64([]byte("CurrentTerm"), i.Term), stored.Close())
	for _, name := range []string{snapshots, boltLog} {
		if err == nil {
			err = move(filepath.Join(incoming, name), filepath.Join(data, name))
		}
	}
	return errors.Join(err, os.RemoveAll(incoming))
}

func exists(data, name string) bool {
	_, err := os.Stat(filepath.Join(data, name))
	return err == nil
}

func isMember(data string) bool { return exists(data, boltLog) || exists(data, journalLog) }

// awaitFill rejects every request until `fill` has copied the data of a member.
func awaitFill(o options) error {
	routes := http.NewServeMux()
	server := http.Server{Addr: o.client, Handler: routes}
	var filling sync.Mutex
	routes.HandleFunc("/", rejectWith("this node is empty and waits to be filled"))
	routes.HandleFunc("POST /fill/{from}", func(w http.ResponseWriter, r *http.Request) {
		filling.Lock()
		defer filling.Unlock()
		if isMember(o.data) {
			return
		}
		if err := fillFrom(r.PathValue("from"), o.data); err != nil {
			rejectWith(err.Error())(w, r)
			return
		}
		go server.Shutdown(context.Background())
	})
	if err := server.ListenAndServe(); err != http.ErrServerClosed {
		return err
	}
	return server.Shutdown(context.Background())
}

func fillFrom(member, data string) error {
	response, err := http.Get("http://" + member + "/image")
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != 200 {
		return fmt.Errorf("%s responded with %s", member, response.Status)
	}
	var content image
	if err := json.NewDecoder(response.Body).Decode(&content); err != nil {
		return err
	}
	return content.install(data)
}

func rejectWith(reason string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(409)
		json.NewEncoder(w).Encode(failure{Error: reason})
	}
}
