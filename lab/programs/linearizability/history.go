package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"math"
)

type kind bool

const (
	read  kind = false
	write kind = true
)

// openEnded is the return time of a write whose outcome is unknown.
const openEnded = math.MaxInt64

// initial is the value of a register before its first write.
const initial = 0

type operation struct {
	client         int
	kind           kind
	value          int // the value written or read, as an index into history.values
	call, returned int64
}

// history groups operations by register. Registers are checked independently, because a history is
// linearizable if and only if each object's history is (locality; Herlihy and Wing 1990).
type history struct {
	operations int
	registers  map[int][]operation
	values     []string
}

type line struct {
	Client   *int    `json:"client"`
	Register *int    `json:"register"`
	Kind     string  `json:"kind"`
	Value    *string `json:"value"`
	Call     *int64  `json:"call"`
	Return   *int64  `json:"return"`
}

const longestLine = 64 * 1024

func readHistory(in io.Reader) (*history, error) {
	h := &history{registers: map[int][]operation{}, values: []string{""}}
	known := map[string]int{"": initial}
	written := map[int]bool{}
	scanner := bufio.NewScanner(in)
	scanner.Buffer(make([]byte, longestLine), longestLine)
	number := 0
	for scanner.Scan() {
		number++
		if len(bytes.TrimSpace(scanner.Bytes())) == 0 {
			continue
		}
		parsed, err := parse(scanner.Bytes())
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", number, err)
		}
		value, ok := known[*parsed.Value]
		if !ok {
			value = len(h.values)
			known[*parsed.Value] = value
			h.values = append(h.values, *parsed.Value)
		}
		op := operation{client: *parsed.Client, value: value, call: *parsed.Call, returned: openEnded}
		if parsed.Return != nil {
			op.returned = *parsed.Return
		}
		if parsed.Kind == "write" {
			// The reductions in reduce.go are correct only if written values are unique.
			if written[value] {
				return nil, fmt.Errorf("line %d: duplicate write of value %q", number, *parsed.Value)
			}
			written[value] = true
			op.kind = write
		}
		h.registers[*parsed.Register] = append(h.registers[*parsed.Register], op)
		h.operations++
	}
	if err := scanner.Err(); err != nil {
		return nil, fmt.Errorf("could not read the history after line %d: %w", number, err)
	}
	return h, nil
}

func parse(text []byte) (*line, error) {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	var l line
	if err := decoder.Decode(&l); err != nil {
		return nil, err
	}
	if _, err := decoder.Token(); err != io.EOF {
		return nil, fmt.Errorf("found more than one JSON object")
	}
	switch {
	case l.Client == nil || l.Register == nil || l.Value == nil || l.Call == nil:
		return nil, fmt.Errorf("the fields client, register, value and call are required")
	case l.Kind != "read" && l.Kind != "write":
		return nil, fmt.Errorf("invalid kind %q (expected read or write)", l.Kind)
	case l.Kind == "write" && *l.Value == "":
		return nil, fmt.Errorf("a write requires a non-empty value")
	case l.Kind == "read" && l.Return == nil:
		return nil, fmt.Errorf("a read requires a return time (omit reads that did not complete)")
	case l.Return != nil && *l.Return < *l.Call:
		return nil, fmt.Errorf("return time %d is earlier than call time %d", *l.Return, *l.Call)
	}
	return &l, nil
}
