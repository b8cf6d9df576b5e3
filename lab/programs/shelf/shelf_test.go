//go:build release2

package main

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// The tests kill real processes, so the test binary acts as shelf when SHELF_TEST is set. With SHELF_TEST=2,
// it supports only feature level 2, like release 3.
func TestMain(m *testing.M) {
	switch os.Getenv("SHELF_TEST") {
	case "":
		os.Exit(m.Run())
	case "2":
		delete(etags, 1)
	}
	main()
}

type cluster struct {
	*testing.T
	dir       string
	client    map[string]string
	peer      map[string]string
	running   map[string]*exec.Cmd
	bootstrap string
}

// newCluster starts the first three of four nodes.
func newCluster(t *testing.T) *cluster {
	c := &cluster{t, t.TempDir(), map[string]string{}, map[string]string{}, map[string]*exec.Cmd{}, ""}
	var first []string
	for _, id := range []string{"n1", "n2", "n3", "n4"} {
		c.client[id], c.peer[id] = freeAddress(t), freeAddress(t)
		first = append(first, id+"="+c.peer[id])
	}
	c.bootstrap = strings.Join(first[:3], ",")
	t.Cleanup(func() {
		for id := range c.running {
			c.stop(id, syscall.SIGKILL)
		}
	})
	for _, id := range []string{"n1", "n2", "n3"} {
		c.start(id, "1,2")
	}
	return c
}

func freeAddress(t *testing.T) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	return listener.Addr().String()
}

func shelf(known string, args ...string) *exec.Cmd {
	command := exec.Command(os.Args[0], args...)
	command.Env = append(os.Environ(), "SHELF_TEST="+known)
	return command
}

func (c *cluster) start(id, known string) {
	c.Helper()
	args := []string{"serve", "--id", id, "--data", filepath.Join(c.dir, id), "--client", c.client[id], "--peer", c.peer[id]}
	if id != "n4" {
		args = append(args, "--bootstrap", c.bootstrap)
	}
	c.running[id] = shelf(known, args...)
	c.running[id].Stderr = os.Stderr
	if err := c.running[id].Start(); err != nil {
		c.Fatal(err)
	}
}

func (c *cluster) stop(id string, with syscall.Signal) {
	c.running[id].Process.Signal(with)
	c.running[id].Wait()
	delete(c.running, id)
}

func (c *cluster) try(id string, args ...string) (string, error) {
	var out bytes.Buffer
	err := admin(append([]string{"--at", c.client[id]}, args...), &out)
	return strings.TrimSpace(out.String()), err
}

func (c *cluster) admin(id string, args ...string) string {
	c.Helper()
	out, err := c.try(id, args...)
	if err != nil {
		c.Fatalf("%s at %s: %v", args, id, err)
	}
	return out
}

func (c *cluster) fact(id, name string) string {
	out, _ := c.try(id, "status")
	_, rest, _ := strings.Cut("\n"+out, "\n"+name+"=")
	value, _, _ := strings.Cut(rest, "\n")
	return value
}

func (c *cluster) wait(what string, holds func() bool) {
	c.Helper()
	for end := time.Now().Add(8 * time.Second); !holds(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			c.Fatalf("waited in vain: %s", what)
		}
	}
}

func (c *cluster) waitSame(ids ...string) {
	c.Helper()
	c.wait("the same digest on "+fmt.Sprint(ids), func() bool {
		want, err := c.try(ids[0], "digest")
		for _, id := range ids {
			if got, _ := c.try(id, "digest"); got != want || err != nil {
				return false
			}
		}
		return true
	})
}

func TestLevelChangesAtOneEntryEverywhere(t *testing.T) {
	c := newCluster(t)
	before := c.admin("n1", "put", "a", "same")
	c.stop("n3", syscall.SIGKILL) // replays the change later
	at := c.admin("n2", "level", "2")
	if again := c.admin("n1", "level", "2"); again != at {
		t.Errorf("level 2 took effect at %s, and again at %s", at, again)
	}
	after := c.admin("n1", "put", "a", "same")
	if etagOf(before) == etagOf(after) {
		t.Errorf("the etag did not change: %s, %s", before, after)
	}
	c.start("n3", "1,2")
	c.waitSame("n1", "n2", "n3")
	for id := range c.client {
		if id != "n4" && c.fact(id, "level_index") != at {
			t.Errorf("%s changed its level at %s, not at %s", id, c.fact(id, "level_index"), at)
		}
	}

	digest := strings.Fields(c.admin("n1", "digest"))[1]
	c.stop("n1", syscall.SIGTERM)
	var out bytes.Buffer
	if err := replay([]string{"--data", filepath.Join(c.dir, "n1")}, &out); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"index=" + at + " level=2\n", "digest=" + digest + "\n"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the replay lacks %q:\n%s", want, &out)
		}
	}
}

func atoi(t *testing.T, text string) int {
	number, err := strconv.Atoi(text)
	if err != nil {
		t.Fatal(err)
	}
	return number
}

func etagOf(response string) string {
	_, etag, _ := strings.Cut(response, `"etag":`)
	return etag
}

func TestReleaseWithoutTheOldLevel(t *testing.T) {
	c := newCluster(t)
	c.admin("n1", "put", "a", "1")
	c.stop("n3", syscall.SIGKILL)
	out, err := shelf("2", "serve", "--id", "n3", "--data", filepath.Join(c.dir, "n3"), "--client", c.client["n3"],
		"--peer", c.peer["n3"]).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "sets level 1, which release") {
		t.Errorf("it should refuse data at level 1: %v %s", err, out)
	}

	c.start("n3", "1,2")
	at := c.admin("n1", "level", "2")
	for _, id := range []string{"n1", "n2", "n3"} {
		c.wait("a snapshot of level 2 on "+id, func() bool {
			covered, _ := strconv.Atoi(c.fact(id, "snapshot_index"))
			return c.fact(id, "level_index") == at && covered >= atoi(t, at)
		})
		c.stop(id, syscall.SIGKILL)
		c.start(id, "2")
	}
	c.admin("n1", "put", "b", "2")
	c.waitSame("n1", "n2", "n3")

	// A new member must not need the entries from before the change.
	c.start("n4", "2")
	c.admin("n2", "add", "n4", c.peer["n4"])
	c.waitSame("n1", "n2", "n3", "n4")
}

func TestAcknowledgedWritesSurviveKillOfAll(t *testing.T) {
	c := newCluster(t)
	for i := range 20 {
		c.admin("n1", "put", fmt.Sprint("key", i), fmt.Sprint(i))
	}
	for _, id := range []string{"n1", "n2", "n3"} {
		c.stop(id, syscall.SIGKILL)
	}
	for _, id := range []string{"n1", "n2", "n3"} {
		c.start(id, "1,2")
	}
	for i := range 20 {
		if got := c.admin("n2", "get", fmt.Sprint("key", i)); got != fmt.Sprint(i) {
			t.Errorf("key%d is %q", i, got)
		}
	}
}

func TestReadsAreNewAfterLeadershipChanges(t *testing.T) {
	c := newCluster(t)
	for i := range 9 {
		next := fmt.Sprint("n", i%3+1)
		c.admin("n1", "put", "a", fmt.Sprint(i))
		c.admin("n1", "transfer", next)
		c.admin("n1", "transfer", next) // a repeated transfer is a no-op
		if c.fact(next, "role") != "leader" {
			t.Errorf("%s does not lead", next)
		}
		if got := c.admin(next, "get", "a"); got != fmt.Sprint(i) {
			t.Errorf("read %q after %d was written", got, i)
		}
	}
}

func TestMembers(t *testing.T) {
	c := newCluster(t)
	c.start("n4", "1,2")
	c.admin("n1", "put", "a", "1")
	for range 2 {
		c.admin("n1", "add", "n4", c.peer["n4"])
	}
	c.waitSame("n1", "n4")
	if role := c.fact("n4", "role"); role != "learner" {
		t.Errorf("n4 is a %s", role)
	}
	if _, err := c.try("n1", "transfer", "n4"); err == nil {
		t.Error("a learner was made the leader")
	}
	for range 2 {
		c.admin("n2", "promote", "n4")
	}
	c.admin("n1", "transfer", "n1")
	for range 2 {
		c.admin("n1", "remove", "n1") // the leader is asked to remove itself
	}
	c.wait("n1 gone", func() bool { return c.fact("n2", "voters") == "n2,n3,n4" })
}

func TestDigestsOfOneEntryUnderWrites(t *testing.T) {
	c := newCluster(t)
	done, written := make(chan struct{}), make(chan int)
	go func() {
		for i := 0; ; i++ {
			select {
			case <-done:
				written <- i
				return
			default:
				c.try("n2", "put", fmt.Sprint("key", i%50), fmt.Sprint(i))
			}
		}
	}()
	for range 5 {
		at := c.admin("n1", "cut")
		digests := map[string]bool{}
		for _, id := range []string{"n1", "n2", "n3"} {
			c.wait("a digest of entry "+at+" on "+id, func() bool {
				digest, err := c.try(id, "digest", at)
				digests[digest] = err == nil
				return err == nil
			})
		}
		delete(digests, "") // left by nodes that had not applied the entry yet
		if len(digests) != 1 {
			t.Errorf("the copies differ at entry %s: %v", at, digests)
		}
	}
	close(done)
	if count := <-written; count < 5 {
		t.Errorf("there were only %d writes", count)
	}
	if _, err := c.try("n1", "digest", "1"); err == nil {
		t.Error("there is a digest of an entry that was no cut")
	}
}
