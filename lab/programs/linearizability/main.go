// Command linearizability reads the history of a few registers from its standard input and reports whether it is
// linearizable: whether some order of all operations, each between its call and its return, explains every read.
//
// Each line is one JSON operation:
//
//	{"client":3,"register":0,"kind":"write","value":"3:17","call":100,"return":180}
//	{"client":8,"register":0,"kind":"read","value":"3:17","call":190,"return":200}
//
// Times are integers from a single clock. A write without "return" is open-ended: it may have taken effect at
// any time since its call, or never. A register's initial value is "". Written values must be unique.
//
// The output is {"verdict":"linearizable"|"violated"|"unknown","operations":n,"registers":n,"detail":…}. The
// exit code is 0 for every verdict and 2 for invalid input.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"time"
)

const badInput = 2

func main() { os.Exit(run(os.Args[1:], os.Stdin, os.Stdout, os.Stderr)) }

func run(args []string, in io.Reader, out, errors io.Writer) int {
	flags := flag.NewFlagSet("linearizability", flag.ContinueOnError)
	flags.SetOutput(errors)
	timeout := flags.Duration("timeout", time.Minute, "Time limit; if exceeded, the verdict is unknown")
	memory := flags.Uint64("memory", 1024, "Memory limit in MiB; if exceeded, the verdict is unknown")
	if err := flags.Parse(args); err != nil {
		return badInput
	}
	if *timeout <= 0 || flags.NArg() > 0 {
		fmt.Fprintln(errors, "usage: linearizability [-timeout 60s] [-memory 1024] <history")
		return badInput
	}
	history, err := readHistory(in)
	if err != nil {
		fmt.Fprintln(errors, err)
		return badInput
	}
	if err := json.NewEncoder(out).Encode(check(history, limits{*timeout, *memory << 20})); err != nil {
		fmt.Fprintln(errors, err)
		return 1
	}
	return 0
}
