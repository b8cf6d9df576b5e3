// This file implements `shelf admin`, the command-line client of the HTTP API.

package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
)

const adminUsage = `usage: shelf admin --at HOST:PORT [--timeout 5s] VERB
  status [--json] | wire | digest [INDEX] | export | get --stale KEY | list --stale PREFIX       what this node holds
  get KEY | list PREFIX | put KEY VALUE [KEY VALUE ...] | delete PREFIX
  cut | transfer ID | level N | add ID PEER | promote ID | remove ID | fill FROM`

// errUnknown marks a request that was sent but may or may not take effect. It results in exit code 3.
var errUnknown = errors.New("outcome unknown")

func admin(args []string, out io.Writer) error {
	flags := flag.NewFlagSet("admin", flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	at := flags.String("at", "", "")
	timeout := flags.Duration("timeout", 5*time.Second, "")
	stale := flags.Bool("stale", false, "")
	asJSON := flags.Bool("json", false, "")
	if flags.Parse(args) != nil || flags.NArg() == 0 {
		return errors.New(adminUsage)
	}
	verb := flags.Arg(0)
	if flags.Parse(flags.Args()[1:]) != nil || *at == "" { // flags may also follow the verb
		return errors.New(adminUsage)
	}
	method, path, body, local := "POST", "/"+verb+"/"+url.PathEscape(flags.Arg(0)), "", false
	if verb == "put" && flags.NArg() > 2 && flags.NArg()%2 == 0 {
		pairs := slices.Collect(slices.Chunk(flags.Args(), 2))
		text, _ := json.Marshal(pairs)
		path, body, verb = "/kv", string(text), "putMany"
	}
	switch fmt.Sprint(verb, min(flags.NArg(), 3)) {
	case "status0", "digest0", "export0", "wire0":
		method, path, local = "GET", "/"+verb, true
		if *asJSON {
			path += "?json"
		}
	case "digest1":
		method, path, local = "GET", "/digest?at="+url.QueryEscape(flags.Arg(0)), true
	case "cut0":
		path = "/cut"
	case "get1":
		method, path, local = "GET", "/kv/"+url.PathEscape(flags.Arg(0)), *stale
		if *stale {
			path += "?stale"
		}
	case "list1":
		method, path, local = "GET", "/kv?prefix="+url.QueryEscape(flags.Arg(0)), *stale
		if *stale {
			path += "&stale"
		}
	case "delete1":
		method, path = "DELETE", "/kv?prefix="+url.QueryEscape(flags.Arg(0))
	case "putMany3":
	case "put2":
		method, path, body = "PUT", "/kv/"+url.PathEscape(flags.Arg(0)), flags.Arg(1)
	case "add2":
		path += "?peer=" + url.QueryEscape(flags.Arg(1))
	case "transfer1", "level1", "promote1", "remove1", "fill1":
	default:
		return errors.New(adminUsage)
	}
	deadline, cancel := context.WithTimeout(context.Background(), *timeout)
	defer cancel()
	text, err := sendWithRetry(deadline, *at, method, path, body, local)
	if err == nil && verb == "get" {
		text += "\n"
	}
	fmt.Fprint(out, text)
	return err
}

// sendWithRetry sends a request to the given node. Unless local is set, it follows leader hints and retries
// until it gets a definite response. A write with an unknown outcome is not retried, because it could
// overwrite a later write.
func sendWithRetry(deadline context.Context, at, method, path, body string, local bool) (string, error) {
	target, unknown := at, false
	for {
		code, text, err := send(deadline, target, method, path, body)
		if err == nil && code == 200 {
			return text, nil
		}
		target = at
		var network *net.OpError
		neverSent := errors.As(err, &network) && network.Op == "dial"
		if err == nil {
			var f failure
			json.Unmarshal([]byte(text), &f)
			err = fmt.Errorf("%s (HTTP status %d)", f.Error, code)
			if f.Leader != "" {
				target = f.Leader
			}
		}
		if local || code >= 400 && code < 500 {
			return "", err
		}
		if code != 503 && !neverSent && method != "GET" {
			unknown = true
		}
		if unknown {
			err = fmt.Errorf("%w: %w", errUnknown, err)
		}
		if unknown && isWrite(method, path) {
			return "", err
		}
		select {
		case <-time.After(20 * time.Millisecond):
		case <-deadline.Done():
			return "", err
		}
	}
}

func isWrite(method, path string) bool {
	return method == "PUT" || method == "POST" && path == "/kv"
}

func send(deadline context.Context, to, method, path, body string) (int, string, error) {
	if !isWrite(method, path) { // other requests can be retried, so do not wait long for a hung node
		brief, cancel := context.WithTimeout(deadline, time.Second)
		defer cancel()
		deadline = brief
	}
	request, err := http.NewRequestWithContext(deadline, method, "http://"+to+path, strings.NewReader(body))
	if err != nil {
		return 0, "", err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return 0, "", err
	}
	return response.StatusCode, string(text), nil
}
