// This file checks a history with porcupine, within time and memory limits.

package main

import (
	"fmt"
	"runtime"
	"sort"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"
)

type verdict string

const (
	linearizable verdict = "linearizable"
	violated     verdict = "violated"
	unknown      verdict = "unknown"
)

type result struct {
	Verdict    verdict `json:"verdict"`
	Operations int     `json:"operations"`
	Registers  int     `json:"registers"`
	// Detail describes the violation, or the reason for an unknown verdict.
	Detail string `json:"detail,omitempty"`
}

type limits struct {
	time   time.Duration
	memory uint64 // bytes
}

// register models a single value, where a read returns the latest write.
var register = porcupine.Model{
	Init: func() interface{} { return initial },
	Step: func(state, input, output interface{}) (bool, interface{}) {
		op := input.(operation)
		if op.kind == write {
			return true, op.value
		}
		return op.value == state.(int), state
	},
	Hash: func(state interface{}) uint64 { return uint64(state.(int)) * 0x9e3779b97f4a7c15 },
}

type segment struct {
	register   int
	operations []operation
}

func check(h *history, limit limits) result {
	deadline := time.Now().Add(limit.time)
	res := result{Verdict: linearizable, Operations: h.operations, Registers: len(h.registers)}
	var work []segment
	for _, number := range registerNumbers(h) {
		for _, part := range splitHistory(reduce(h.registers[number])) {
			work = append(work, segment{number, part})
		}
	}
	done := make(chan result, 1)
	stop := make(chan struct{})
	defer close(stop)
	go func() { done <- checkAll(work, h.values, deadline, stop) }()
	watch := time.NewTicker(10 * time.Millisecond)
	defer watch.Stop()
	for {
		var used runtime.MemStats
		runtime.ReadMemStats(&used)
		if used.HeapAlloc > limit.memory {
			res.Verdict = unknown
			res.Detail = fmt.Sprintf("the check exceeded its memory limit of %d MiB", limit.memory>>20)
			return res
		}
		select {
		case partial := <-done:
			res.Verdict, res.Detail = partial.Verdict, partial.Detail
			return res
		case <-watch.C:
		}
	}
}

// checkAll checks segments concurrently and stops at the first one that is not linearizable. A violation
// takes precedence over an unknown verdict.
func checkAll(work []segment, values []string, deadline time.Time, stop <-chan struct{}) result {
	queue := make(chan segment)
	failed := make(chan struct{})
	var once sync.Once
	var lock sync.Mutex
	res := result{Verdict: linearizable}
	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for part := range queue {
				partial := checkOne(part, values, deadline)
				lock.Lock()
				if partial.Verdict == violated || (partial.Verdict == unknown && res.Verdict == linearizable) {
					res = partial
				}
				lock.Unlock()
				if partial.Verdict != linearizable {
					once.Do(func() { close(failed) })
				}
			}
		})
	}
feed:
	for _, part := range work {
		select {
		case queue <- part:
		case <-failed:
			break feed
		case <-stop:
			break feed
		}
	}
	close(queue)
	workers.Wait()
	return res
}

func checkOne(part segment, values []string, deadline time.Time) result {
	history := make([]porcupine.Operation, len(part.operations))
	for i, op := range part.operations {
		history[i] = porcupine.Operation{ClientId: op.client, Input: op, Call: op.call, Return: op.returned}
	}
	checked := porcupine.Unknown
	// Skip the check if the deadline has passed, because porcupine treats a timeout of 0 as unlimited.
	if left := time.Until(deadline); left > 0 {
		checked = porcupine.CheckOperationsTimeout(register, history, left)
	}
	switch checked {
	case porcupine.Ok:
		return result{Verdict: linearizable}
	case porcupine.Illegal:
		return result{Verdict: violated, Detail: explain(part, history, values)}
	default:
		return result{
			Verdict: unknown,
			Detail:  fmt.Sprintf("the check timed out on register %d (operations: %d)", part.register, len(history)),
		}
	}
}

const (
	explainOperations = 2000
	explainTime       = 2 * time.Second
)

// explain describes the first operation that does not fit into the longest partial linearization.
func explain(part segment, history []porcupine.Operation, values []string) string {
	summary := fmt.Sprintf("register %d has no valid operation order (operations: %d, first timestamp: %d)", part.register,
		len(history), part.operations[0].call)
	if len(history) > explainOperations {
		return summary
	}
	_, info := porcupine.CheckOperationsVerbose(register, history, explainTime)
	var longest []porcupine.Operation
	for _, order := range info.PartialLinearizationsOperations()[0] {
		if len(order) > len(longest) {
			longest = order
		}
	}
	placed := map[operation]bool{}
	for _, op := range longest {
		placed[op.Input.(operation)] = true
	}
	var first *operation
	for i, op := range part.operations {
		if !placed[op] && (first == nil || op.returned < first.returned) {
			first = &part.operations[i]
		}
	}
	if first == nil {
		return summary
	}
	kindName := "read"
	if first.kind == write {
		kindName = "write"
	}
	return fmt.Sprintf("%s; the first conflict is a %s of %q by client %d (timestamps %d to %d)", summary, kindName,
		values[first.value], first.client, first.call, first.returned)
}

func registerNumbers(h *history) []int {
	numbers := make([]int, 0, len(h.registers))
	for number := range h.registers {
		numbers = append(numbers, number)
	}
	sort.Ints(numbers)
	return numbers
}
