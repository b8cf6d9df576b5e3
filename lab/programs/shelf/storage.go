package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"syscall"
)

const storageUsage = `usage: shelf storage --at HOST:PORT [--data DIR] VERB
  list | cutover ENGINE | drop ENGINE                           with --data also of a node that is stopped
  export ENGINE | import ENGINE INDEX | digest ENGINE [INDEX] | feed ENGINE`

// storage implements `shelf storage`, which runs one step of a storage engine change without a timeout. It
// sends the step to the node, or works on the data directory if the node is stopped.
func storage(args []string, out io.Writer) error {
	flags := flag.NewFlagSet("storage", flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	at, data := flags.String("at", "", ""), flags.String("data", "", "")
	if flags.Parse(args) != nil || *at == "" || flags.NArg() == 0 || flags.NArg() > 3 {
		return errors.New(storageUsage)
	}
	index, err := strconv.ParseUint(cmp.Or(flags.Arg(2), "0"), 10, 64)
	if err != nil {
		return errors.New(storageUsage)
	}
	t := step{flags.Arg(0), flags.Arg(1), index}
	text, err := t.byNode(*at)
	if errors.Is(err, syscall.ECONNREFUSED) && *data != "" {
		text, err = t.onData(*data)
	}
	if err == nil {
		fmt.Fprint(out, text)
	} else if !errors.As(err, &rejection{}) {
		err = fmt.Errorf("%w: %w", errUnknown, err)
	}
	return err
}

func (t step) byNode(at string) (string, error) {
	form := url.Values{"verb": {t.verb}, "engine": {t.engine}, "at": {fmt.Sprint(t.at)}}
	response, err := http.PostForm("http://"+at+"/storage", form)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode == 200 {
		return string(text), err
	}
	f := failure{Error: response.Status}
	json.Unmarshal(text, &f)
	if response.StatusCode < 500 {
		return "", rejection{response.StatusCode, f.Error}
	}
	return "", errors.New(strings.TrimPrefix(f.Error, errUnknown.Error()+": "))
}

func (t step) onData(path string) (string, error) {
	dir, err := openDirectory(path)
	if err != nil {
		return "", err
	}
	defer dir.Close()
	return (&store{dir: dir}).runStep(context.Background(), t, 0)
}

func (n *node) storage(_ http.ResponseWriter, r *http.Request) (any, error) {
	at, err := strconv.ParseUint(r.FormValue("at"), 10, 64)
	if err != nil {
		return nil, rejection{400, "at is the index of an entry, or 0"}
	}
	return n.store.runStep(r.Context(), step{r.FormValue("verb"), r.FormValue("engine"), at}, n.now().Index)
}
