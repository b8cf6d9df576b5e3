// This file implements the HTTP routes and the key-value handlers.

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/hashicorp/raft"
)

// rejection is a permanent error with an HTTP status code.
type rejection struct {
	code int
	text string
}

func (r rejection) Error() string { return r.text }

// failure is the body of every error response.
type failure struct {
	Error  string `json:"error"`
	Leader string `json:"leader,omitempty"` // the leader's client address, if another node is known to lead
}

func (n *node) handler() http.Handler {
	routes := http.NewServeMux()
	// A handler returns a string, which is sent as is, or a value to encode as JSON.
	handle := func(route string, do func(http.ResponseWriter, *http.Request) (any, error)) {
		routes.HandleFunc(route, func(w http.ResponseWriter, r *http.Request) {
			code, body := 200, any(nil)
			if result, err := do(w, r); err == nil {
				body = result
			} else {
				code, body = n.explain(err)
			}
			if text, ok := body.(string); ok {
				io.WriteString(w, text)
				return
			}
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(code)
			json.NewEncoder(w).Encode(body)
		})
	}
	handle("PUT /kv/{key...}", n.put)
	handle("GET /kv/{key...}", n.get)
	handle("POST /kv", n.putMany)
	handle("GET /kv", n.list)
	handle("DELETE /kv", n.deleteMany)
	handle("GET /status", n.status)
	handle("GET /digest", n.digest)
	handle("GET /export", n.export)
	handle("GET /wire", n.wire)
	handle("GET /image", n.image)
	handle("POST /fill/{from}", func(http.ResponseWriter, *http.Request) (any, error) { return "", nil }) // already filled
	handle("POST /storage", n.storage)
	handle("POST /cut", n.makeCut)
	handle("POST /level/{to}", n.level)
	handle("POST /{verb}/{id}", n.member)
	return routes
}

// explain maps an error to an HTTP response. Only status 500 means that the request may still take effect.
func (n *node) explain(err error) (int, failure) {
	var refused rejection
	if errors.As(err, &refused) {
		return refused.code, failure{Error: refused.text}
	}
	if !neverProposed(err) {
		return 500, failure{Error: "outcome unknown: " + err.Error()}
	}
	_, leader := n.raft.LeaderWithID()
	if string(leader) == n.id {
		return 503, failure{Error: "the leader is not ready"}
	}
	f := failure{Error: "not the leader"}
	n.machine.view(func(s *state) { f.Leader = s.Clients[string(leader)] })
	return 503, f
}

func (n *node) put(w http.ResponseWriter, r *http.Request) (any, error) {
	key := r.PathValue("key")
	value, err := io.ReadAll(http.MaxBytesReader(w, r.Body, 1<<20))
	if err != nil || key == "" || !utf8.ValidString(key) || !utf8.Valid(value) {
		return nil, rejection{400, "a write needs a key, and a value of at most 1 MiB, both in UTF-8"}
	}
	return n.propose(command{Op: opPut, Pairs: [][2]string{{key, string(value)}}})
}

// putMany writes all the pairs [["key","value"],...] or none.
func (n *node) putMany(w http.ResponseWriter, r *http.Request) (any, error) {
	var pairs [][2]string
	err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 1<<20)).Decode(&pairs)
	if err != nil || slices.ContainsFunc(pairs, func(pair [2]string) bool { return pair[0] == "" }) {
		return nil, rejection{400, `a write of several keys is [["key","value"],...], of at most 1 MiB`}
	}
	return n.propose(command{Op: opPut, Pairs: pairs})
}

func (n *node) deleteMany(_ http.ResponseWriter, r *http.Request) (any, error) {
	if r.FormValue("prefix") == "" {
		return nil, rejection{400, "keys are deleted by a prefix"}
	}
	return n.propose(command{Op: opDelete, Prefix: r.FormValue("prefix")})
}

func (n *node) get(w http.ResponseWriter, r *http.Request) (any, error) {
	if err := n.mayRead(r); err != nil {
		return nil, err
	}
	var found item
	var exists bool
	n.machine.view(func(s *state) { found, exists = s.Items[r.PathValue("key")] })
	if !exists {
		return nil, rejection{404, "no such key"}
	}
	w.Header().Set("ETag", strconv.Quote(found.Etag))
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	return found.Value, nil
}

func (n *node) list(_ http.ResponseWriter, r *http.Request) (text any, err error) {
	if err := n.mayRead(r); err != nil {
		return nil, err
	}
	n.machine.view(func(s *state) { text = s.lines(r.FormValue("prefix")) })
	return text, nil
}

// mayRead returns an error if the client requests a linearizable read and leadership cannot be confirmed.
func (n *node) mayRead(r *http.Request) error {
	if r.URL.Query().Has("stale") && n.lacks("replica-reads") && n.raft.State() != raft.Leader {
		return rejection{409, "followers serve no reads"}
	}
	if r.URL.Query().Has("stale") || n.confirm() == nil {
		return nil
	}
	return raft.ErrNotLeader // a failed read is always safe to retry
}

// digest returns the index and digest of the current state, or of the latest cut (see makeCut).
func (n *node) digest(_ http.ResponseWriter, r *http.Request) (text any, err error) {
	at := r.FormValue("at")
	n.machine.view(func(s *state) {
		if at == "" {
			text = fmt.Sprintln(s.Index, s.digest())
		} else if made := n.machine.cut; made.digest != "" && at == fmt.Sprint(made.index) {
			text = fmt.Sprintln(made.index, made.digest)
		} else {
			err = rejection{404, "this node has no digest of entry " + at}
		}
	})
	return text, err
}

// makeCut makes all nodes compute a digest at the same log entry, and returns its index.
func (n *node) makeCut(http.ResponseWriter, *http.Request) (any, error) {
	done, err := n.propose(command{Op: opCut})
	return fmt.Sprintln(done.Index), err
}

// export returns the applied index, followed by one line per key.
func (n *node) export(http.ResponseWriter, *http.Request) (text any, _ error) {
	n.machine.view(func(s *state) { text = fmt.Sprintln(s.Index) + s.lines("") })
	return text, nil
}
