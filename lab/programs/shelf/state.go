package main

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
)

// state is the replicated state. Only log entries change it, and they must be applied deterministically,
// without depending on time, randomness or the host.
type state struct {
	Index      uint64            `json:"index"`       // the last entry applied
	Cluster    string            `json:"cluster"`     // empty until the first opLead entry
	Level      int               `json:"level"`       // the feature level, which selects the ETag algorithm
	LevelIndex uint64            `json:"level_index"` // the index of the last level change, or 0
	Clients    map[string]string `json:"clients"`     // the client addresses of current and past leaders
	Items      map[string]item   `json:"items"`
}

type item struct {
	Value string `json:"value"`
	Etag  string `json:"etag"`
}

// etag computes a key's new ETag. Each feature level has its own implementation.
type etag func(previous, value string) string

// command is the content of a log entry.
type command struct {
	Op      string      `json:"op"`
	Pairs   [][2]string `json:"pairs,omitempty"` // keys and their values
	Prefix  string      `json:"prefix,omitempty"`
	To      int         `json:"to,omitempty"`
	Node    string      `json:"node,omitempty"`
	Client  string      `json:"client,omitempty"`
	Cluster string      `json:"cluster,omitempty"`
}

const (
	opLead   = "lead"   // announces a new leader; the first one initializes the cluster
	opPut    = "put"    // writes keys atomically
	opDelete = "delete" // deletes all keys with a prefix
	opLevel  = "level"  // changes the feature level
	opRead   = "read"   // a no-op; see node.confirm
	opCut    = "cut"    // makes every node compute a digest; see machine.cut
)

// outcome is the result of an applied command.
type outcome struct {
	Index uint64 `json:"index"`
	Etag  string `json:"etag,omitempty"` // of the last key written
}

func newState() *state {
	return &state{Clients: map[string]string{}, Items: map[string]item{}}
}

// readState reads the JSON of a state, which another release may have written.
func readState(from io.Reader) (*state, error) {
	s := newState()
	if err := json.NewDecoder(from).Decode(s); err != nil {
		return nil, fmt.Errorf("the snapshot cannot be read: %w", err)
	}
	if s.Cluster != "" && etags[s.Level] == nil {
		return nil, fmt.Errorf("the snapshot of entry %d is at %w", s.Index, unknownLevel(s.Level))
	}
	return s, nil
}

// apply returns an error if this release does not support the entry. The node must then stop, because
// skipping the entry would make its state diverge permanently.
func (s *state) apply(index uint64, data []byte) (c command, done outcome, err error) {
	if err := json.Unmarshal(data, &c); err != nil {
		return c, done, fmt.Errorf("entry %d cannot be read: %w", index, err)
	}
	initializes := c.Op == opLead && s.Cluster == ""
	if (initializes || c.Op == opLevel) && etags[c.To] == nil {
		return c, done, fmt.Errorf("entry %d sets %w", index, unknownLevel(c.To))
	}
	done.Index = index
	switch c.Op {
	case opLead:
		if initializes {
			s.Cluster, s.Level = c.Cluster, c.To
		}
		s.Clients[c.Node] = c.Client
	case opPut:
		for _, pair := range c.Pairs {
			done.Etag = etags[s.Level](s.Items[pair[0]].Etag, pair[1])
			s.Items[pair[0]] = item{Value: pair[1], Etag: done.Etag}
		}
	case opDelete:
		maps.DeleteFunc(s.Items, func(key string, _ item) bool { return strings.HasPrefix(key, c.Prefix) })
	case opLevel:
		if s.Level != c.To {
			s.Level, s.LevelIndex = c.To, index
		}
		done.Index = s.LevelIndex
	case opRead, opCut:
	default:
		return c, done, fmt.Errorf("entry %d is a %q, which release %s does not know", index, c.Op, release)
	}
	s.Index = index
	return c, done, nil
}

// digest hashes the data and feature level. It excludes the fields that an election changes.
func (s *state) digest() string {
	content := *s
	content.Index, content.Clients = 0, nil
	text, err := json.Marshal(content) // deterministic, because map keys are sorted
	if err != nil {
		panic(err)
	}
	return fmt.Sprintf("%x", sha256.Sum256(text))[:16]
}

// lines returns one ["key","value"] line for each key with the prefix, sorted by key.
func (s *state) lines(prefix string) string {
	var text strings.Builder
	lines := json.NewEncoder(&text)
	for _, key := range slices.Sorted(maps.Keys(s.Items)) {
		if strings.HasPrefix(key, prefix) {
			lines.Encode([]string{key, s.Items[key].Value})
		}
	}
	return text.String()
}

func levels() []int { return slices.Sorted(maps.Keys(etags)) }

func unknownLevel(level int) error {
	known := strings.Trim(fmt.Sprint(levels()), "[]")
	return fmt.Errorf("level %d, which release %s does not know (it knows %s)", level, release, known)
}
