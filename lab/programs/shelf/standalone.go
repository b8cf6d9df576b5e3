// This file implements the standalone server, which has no Raft log, and the conversion of its data.

package main

import (
	"bufio"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"sync"

	"github.com/hashicorp/raft"
)

const standaloneFile = "standalone.json"

func readStandalone(data string) (*state, error) {
	file, err := os.Open(filepath.Join(data, standaloneFile))
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return readState(file)
}

func serveStandalone(o options) error {
	dir, err := openDirectory(o.data)
	if err != nil {
		return err
	}
	defer dir.Close()
	s, err := readStandalone(o.data)
	if err != nil {
		return err
	}
	var lock sync.Mutex
	routes := http.NewServeMux()
	routes.HandleFunc("/", rejectWith("this is a standalone server"))
	routes.HandleFunc("GET /kv", func(w http.ResponseWriter, r *http.Request) {
		lock.Lock()
		defer lock.Unlock()
		io.WriteString(w, s.lines(r.FormValue("prefix")))
	})
	routes.HandleFunc("PUT /kv/{key...}", func(w http.ResponseWriter, r *http.Request) {
		lock.Lock()
		defer lock.Unlock()
		value, err := io.ReadAll(r.Body)
		if err == nil {
			s.Items[r.PathValue("key")] = item{Value: string(value)}
			err = replaceFile(dir.path(standaloneFile), func(w *bufio.Writer) error { return json.NewEncoder(w).Encode(s) })
		}
		if err != nil {
			http.Error(w, err.Error(), 500)
		}
	})
	return http.ListenAndServe(o.client, routes)
}

// seed converts standalone data into the data of a cluster with one member.
func seed(args []string) error {
	if len(args) != 3 {
		return errors.New("usage: shelf seed DIR ID PEER")
	}
	dir, err := openDirectory(args[0])
	if err != nil {
		return err
	}
	defer dir.Close()
	s, err := readStandalone(dir.Name())
	if err != nil {
		return err
	}
	put := command{Op: opPut}
	for key, item := range s.Items {
		put.Pairs = append(put.Pairs, [2]string{key, item.Value})
	}
	members := raft.Configuration{Servers: []raft.Server{{ID: raft.ServerID(args[1]), Address: raft.ServerAddress(args[2])}}}
	entries := []*raft.Log{{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(members)}}
	for _, c := range []command{{Op: opLead, Node: args[1], Cluster: rand.Text(), To: levels()[0]}, put} {
		data, err := json.Marshal(c)
		if err != nil {
			return err
		}
		entries = append(entries, &raft.Log{Index: uint64(len(entries) + 1), Term: 1, Data: data})
	}
	if err := (image{Term: 1, Entries: entries}).install(dir.Name()); err != nil {
		return err
	}
	return dir.remove(standaloneFile)
}

// inspect prints the format of a data directory and, unless --quick is set, the digest and number of its keys.
func inspect(args []string, out io.Writer) error {
	flags := flag.NewFlagSet("inspect", flag.ContinueOnError)
	quick := flags.Bool("quick", false, "")
	if flags.Parse(args) != nil || flags.NArg() != 1 {
		return errors.New("usage: shelf inspect [--quick] DIR")
	}
	data, format, read := flags.Arg(0), "standalone", readStandalone
	if isMember(data) {
		format, read = "cluster", readMember
	} else if !exists(data, standaloneFile) {
		return fmt.Errorf("%s contains no data", data)
	}
	if *quick {
		_, err := fmt.Fprintln(out, format)
		return err
	}
	s, err := read(data)
	if err == nil {
		_, err = fmt.Fprintf(out, "%s %x %d\n", format, sha256.Sum256([]byte(s.lines(""))), len(s.Items))
	}
	return err
}

func readMember(data string) (*state, error) {
	stored, err := openStore(data, nil)
	if err != nil {
		return nil, err
	}
	defer stored.Close()
	s, _, err := stored.checkReplay()
	return s, err
}
