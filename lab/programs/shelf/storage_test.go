//go:build release2

package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
)

// disk is a store without Raft, in which tests can construct the state left by any crash.
type disk struct {
	*testing.T
	*store
	path     string
	old, new string
}

// bothWays runs a test in both migration directions, starting with five log entries.
func bothWays(t *testing.T, test func(*disk)) {
	for old, new := range map[string]string{"bolt": "journal", "journal": "bolt"} {
		t.Run(old+" to "+new, func(t *testing.T) {
			d := newDisk(t)
			if old == "journal" {
				d.steps("journal", "export", "import", "feed", "cutover")
				d.steps("bolt", "drop")
			}
			d.old, d.new = old, new
			test(d)
		})
	}
}

func newDisk(t *testing.T) *disk {
	d := &disk{T: t, path: t.TempDir(), old: "bolt", new: "journal"}
	d.restart()
	t.Cleanup(func() { d.Close() })
	d.ok(d.SetUint64([]byte("CurrentTerm"), 1))
	d.ok(d.StoreLog(&raft.Log{Index: 1, Term: 1, Data: []byte(`{"op":"lead","cluster":"c","to":1}`)}))
	d.ok(d.StoreLogs(puts(2, 5, 1)))
	return d
}

func puts(from, to, term uint64) (entries []*raft.Log) {
	for i := from; i <= to; i++ {
		data := fmt.Appendf(nil, `{"op":"put","pairs":[["key","%d of %d"]]}`, i, term)
		entries = append(entries, &raft.Log{Index: i, Term: term, Data: data})
	}
	return entries
}

func (d *disk) ok(err error) {
	d.Helper()
	if err != nil {
		d.Fatal(err)
	}
}

func (d *disk) fails(err error, with string) {
	d.Helper()
	if err == nil || !strings.Contains(err.Error(), with) {
		d.Fatalf("wanted an error with %q, got %v", with, err)
	}
}

func (d *disk) tryRestart() error {
	if d.store != nil {
		d.Close()
	}
	opened, err := openStore(d.path, nil)
	if err == nil {
		d.store = opened
	}
	return err
}

func (d *disk) restart() { d.Helper(); d.ok(d.tryRestart()) }

func (d *disk) last() uint64 {
	newest, last, err := d.end()
	d.ok(err)
	return max(newest.Index, last)
}

func (d *disk) try(verb, engine string) error {
	_, err := d.runStep(context.Background(), step{verb, engine, d.last()}, d.last())
	return err
}

// steps runs each step twice, as a caller does after a lost response.
func (d *disk) steps(engine string, verbs ...string) {
	d.Helper()
	for _, verb := range verbs {
		d.ok(d.try(verb, engine))
		d.ok(d.try(verb, engine))
	}
}

func (d *disk) alike(want bool) {
	d.Helper()
	old, err := d.digest(d.old, d.last())
	d.ok(err)
	new, err := d.digest(d.new, d.last())
	d.ok(err)
	if (old == new) != want {
		d.Fatalf("at entry %d %s has %s and %s has %s", d.last(), d.old, old, d.new, new)
	}
}

func snapshotOf(index uint64, value string) snapshot {
	text := fmt.Appendf(nil, `{"cluster":"c","level":1,"items":{"a":{"value":%q}}}`, value)
	return snapshot{raft.SnapshotMeta{Version: 1, Index: index, Term: 1}, text}
}

// install does what raft does with a snapshot from the leader.
func (d *disk) install(index uint64) {
	to, err := d.Create(1, index, 1, raft.Configuration{}, 1, nil)
	d.ok(err)
	d.ok(encodedState(snapshotOf(index, "right").Content).Persist(to))
	_, content, err := d.Open(to.ID())
	d.ok(err)
	d.ok(content.Close())
	d.ok(d.DeleteRange(0, index))
}

func TestStorageIsFedAllThatRaftWrites(t *testing.T) {
	bothWays(t, func(d *disk) {
		d.steps(d.new, "export", "import")
		d.alike(true)
		d.install(10)
		d.ok(d.StoreLogs(puts(11, 400, 1)))
		d.ok(d.Set([]byte("LastVoteCand"), []byte("n2")))
		d.steps(d.new, "feed")
		d.alike(true)
		d.restart()
		d.ok(d.DeleteRange(399, 400))
		d.ok(d.StoreLogs(puts(399, 401, 2)))
		d.ok(d.SetUint64([]byte("CurrentTerm"), 2))
		d.alike(true)
		d.steps(d.new, "cutover")
		d.install(500)
		d.install(600)
		d.alike(true)
		d.fails(d.try("drop", d.new), "serves from")
		d.steps(d.old, "drop")
		d.restart()
		if term, _ := d.GetUint64([]byte("CurrentTerm")); term != 2 || d.last() != 600 {
			d.Errorf("term %d, entry %d", term, d.last())
		}
		left, _ := os.ReadDir(d.path)
		for _, file := range left {
			if name, target := file.Name(), engines[d.new]; name != target.log && name != target.snapshots && name != layoutFile {
				d.Errorf("%s is left", name)
			}
		}
	})
}

func TestStorageAfterKillBetweenTheHalvesOfAWrite(t *testing.T) {
	bothWays(t, func(d *disk) {
		d.steps(d.new, "export", "import", "feed")
		d.ok(d.serving.DeleteRange(5, 5))
		d.ok(d.serving.StoreLogs(puts(5, 6, 2)))
		d.restart()
		d.alike(true)
		// If a cutover precedes the restart, the inactive engine is the one that is ahead.
		d.ok(d.serving.StoreLogs(puts(7, 8, 2)))
		d.ok(d.Close())
		_, err := step{"cutover", d.new, 0}.onData(d.path)
		d.ok(err)
		d.restart()
		d.ok(d.StoreLogs(puts(7, 9, 3)))
		d.alike(true)
	})
}

func TestStorageHalfMadeServesNobody(t *testing.T) {
	bothWays(t, func(d *disk) {
		d.steps(d.new, "export")
		d.ok(os.Truncate(d.dir.path(exportFile), 400))
		d.fails(d.try("import", d.new), "not a whole export")
		d.fails(d.try("feed", d.new), "not made")
		d.fails(d.try("cutover", d.new), "not fed")
		before := d.layout()
		d.ok(d.dir.setLayout(layout{d.new, d.old, made})) // simulates a manual edit
		d.fails(d.tryRestart(), "half made")
		d.ok(d.dir.setLayout(before))
		d.restart()
		d.steps(d.new, "export", "import")
		d.alike(true)
		d.fails(d.try("cutover", d.new), "not fed")
	})
}

func TestStorageThatFailsIsNotFedAnyMore(t *testing.T) {
	bothWays(t, func(d *disk) {
		d.steps(d.new, "export", "import", "feed")
		d.ok(d.fed.Close())
		d.ok(d.StoreLogs(puts(6, 7, 1)))
		d.restart()
		d.fails(d.try("cutover", d.new), "not fed")
		d.steps(d.new, "feed")
		d.alike(true)
	})
}

func TestStorageDifferencesAreFound(t *testing.T) {
	bothWays(t, func(d *disk) {
		d.steps(d.new, "export", "import", "feed")
		// Corrupt an entry whose key is overwritten later, so that only the logs differ.
		entries := puts(3, 5, 1)
		entries[0].Data = entries[1].Data
		d.ok(d.fed.DeleteRange(3, 5))
		d.ok(d.fed.StoreLogs(entries))
		d.restart()
		d.alike(false)

		d.install(10)
		d.alike(true)
		d.ok(d.StoreLogs(puts(11, 12, 1)))
		_, err := d.fed.saveSnapshot(snapshotOf(11, "wrong"))
		d.ok(err)
		d.alike(false)

		d.ok(d.fed.SetUint64([]byte("CurrentTerm"), 7))
		d.fails(d.try("digest", d.new), "term and vote")
	})
}

func TestStorageJournalCutOffOrDamaged(t *testing.T) {
	d := newDisk(t)
	d.steps("journal", "export", "import", "feed", "cutover")
	path := d.dir.path(journalLog)
	whole, err := os.ReadFile(path)
	d.ok(err)
	d.ok(os.WriteFile(path, append(whole, `0badc0de {"entry":{"In`...), 0o600))
	d.restart()
	d.ok(d.StoreLogs(puts(6, 7, 1)))
	d.alike(true)

	d.ok(os.WriteFile(path, bytes.Replace(whole, []byte(`"Term":1`), []byte(`"Term":2`), 1), 0o600))
	d.fails(d.try("digest", "journal"), "checksum is wrong")
	_, err = step{"cutover", "bolt", 0}.onData(d.path)
	d.fails(err, "in use by another process")
	d.fails(d.tryRestart(), "checksum is wrong")
	_, err = step{"cutover", "bolt", 0}.onData(d.path)
	d.ok(err)
	d.restart()
	if d.last() != 7 {
		t.Errorf("the way back ends at entry %d", d.last())
	}
}

func TestStorageChangesOnNodesThatAreKilled(t *testing.T) {
	c := newCluster(t)
	ids := []string{"n1", "n2", "n3"}
	runStep := func(id string, args ...string) string {
		var out bytes.Buffer
		if err := storage(append([]string{"--at", c.client[id], "--data", filepath.Join(c.dir, id)}, args...), &out); err != nil {
			t.Fatalf("%s at %s: %v", args, id, err)
		}
		return strings.TrimSpace(out.String())
	}
	killAll := func(key string) {
		c.admin("n1", "put", key, "x")
		for _, id := range ids {
			c.stop(id, syscall.SIGKILL)
		}
		for _, id := range ids {
			c.start(id, "1,2")
		}
		c.admin("n1", "get", key)
		c.waitSame(ids...)
	}
	c.admin("n1", "level", "2") // so that there are snapshots
	c.waitSame(ids...)
	for _, id := range ids {
		runStep(id, "import", "journal", runStep(id, "export", "journal"))
		runStep(id, "feed", "journal")
	}
	killAll("fed")
	for _, id := range ids {
		old := runStep(id, "digest", "bolt")
		if new := runStep(id, "digest", "journal", strings.Fields(old)[0]); new != old {
			t.Errorf("%s has %s and %s", id, old, new)
		}
		runStep(id, "cutover", "journal")
		runStep(id, "drop", "bolt")
	}
	killAll("changed")
	// A node on bolt gets its snapshot from a journal.
	c.start("n4", "2")
	c.admin("n1", "add", "n4", c.peer["n4"])
	c.waitSame("n1", "n4")
	c.admin("n4", "get", "--stale", "fed")
}
