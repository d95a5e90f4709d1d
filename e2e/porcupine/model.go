package main

// The sequential specification: two znodes with data and a version, and a parent of sequential znodes. It has no zxids.

import (
	"fmt"
	"math"
	"strings"

	"github.com/anishathalye/porcupine"
)

// The keys are the znodes a and b, and the queue.
const queue, keys = 2, 3

var names = [keys]string{"a", "b", "queue"}

// A cell is the value and version of a znode. For the queue, it is the value of the last child and the number of children.
// No two writes have the same value.
type cell struct{ Value, Version int }

type state struct {
	cells [keys]cell
	// True after the last answer. From then on, a write with an unknown outcome has no effect.
	ended bool
}

const (
	read   = "read"
	check  = "check"
	set    = "set"
	create = "create"
	// Not a request: it stands behind the last answer.
	end = "end"
)

const anyVersion = -1

// A step is a request, or a part of a multi.
type step struct {
	Kind       string
	Key, Value int
	// The version that a set or a check expects.
	Version int
}

type outcome string

const (
	done       outcome = "done"
	badVersion outcome = "bad version"
	// The request may take effect at any time after its call, or never.
	unknown outcome = "unknown"
)

type answer struct {
	Outcome outcome
	// For each step that is done: the version that a read saw or a set made, the sequence number of a create, or 0 for a check.
	Numbers []int `json:",omitempty"`
	// The value that a read saw.
	Value int `json:",omitempty"`
	// The index of the step with the bad version.
	Failed int `json:",omitempty"`
}

// An operation is what one client asked and heard. Times are nanoseconds on one monotonic clock.
type operation struct {
	Client       int
	Server       string
	Call, Return int64
	Steps        []step
	Answer       answer
	// True if the client reconnected between its sync and its read.
	Moved bool `json:",omitempty"`
}

// execute carries out all steps or none.
func execute(before state, steps []step) (state, answer) {
	after, result := before, answer{Outcome: done}
	for i, s := range steps {
		c, number := &after.cells[s.Key], 0
		if (s.Kind == check || s.Kind == set) && s.Version != anyVersion && s.Version != c.Version {
			return before, answer{Outcome: badVersion, Failed: i}
		}
		switch s.Kind {
		case read:
			result.Value, number = c.Value, c.Version
		case set:
			*c = cell{s.Value, c.Version + 1}
			number = c.Version
		case create:
			number = c.Version
			*c = cell{s.Value, c.Version + 1}
		}
		result.Numbers = append(result.Numbers, number)
	}
	return after, result
}

func (a answer) equals(b answer) bool {
	if a.Outcome != b.Outcome || a.Value != b.Value || a.Failed != b.Failed || len(a.Numbers) != len(b.Numbers) {
		return false
	}
	for i := range a.Numbers {
		if a.Numbers[i] != b.Numbers[i] {
			return false
		}
	}
	return true
}

// An unknown write that fails is the same as one that never arrives. So it gets a place before the end only where it succeeds.
// Otherwise the checker would try each subset of such writes at each place.
func allows(before state, steps []step, heard answer) (bool, state) {
	if steps[0].Kind == end {
		before.ended = true
		return true, before
	}
	if before.ended {
		return heard.Outcome == unknown, before
	}
	after, right := execute(before, steps)
	if heard.Outcome == unknown {
		return right.Outcome == done, after
	}
	return heard.equals(right), after
}

var model = porcupine.Model{
	Init: func() any { return state{} },
	Step: func(before, steps, heard any) (bool, any) {
		return allows(before.(state), steps.([]step), heard.(answer))
	},
	DescribeOperation: func(steps, heard any) string { return describe(steps.([]step), heard.(answer)) },
	DescribeState:     func(s any) string { return fmt.Sprintf("%v: %+v", names, s.(state).cells) },
}

// forPorcupine leaves the operations with an unknown outcome open for ever, and adds the end.
func forPorcupine(history []operation) []porcupine.Operation {
	var all []porcupine.Operation
	var last int64
	for _, op := range history {
		returned := op.Return
		if returned > last {
			last = returned
		}
		if op.Answer.Outcome == unknown {
			returned = math.MaxInt64
		}
		all = append(all, porcupine.Operation{
			ClientId: op.Client, Input: op.Steps, Call: op.Call, Output: op.Answer, Return: returned, Metadata: op.Server,
		})
	}
	return append(all, porcupine.Operation{Input: []step{{Kind: end}}, Call: last + 1, Output: answer{Outcome: done}, Return: last + 2})
}

func describe(steps []step, heard answer) string {
	var parts []string
	for _, s := range steps {
		switch s.Kind {
		case end:
			return end
		case read:
			return fmt.Sprintf("read(%s) -> %d, version %v", names[s.Key], heard.Value, heard.Numbers)
		case check:
			parts = append(parts, fmt.Sprintf("check(%s, version %d)", names[s.Key], s.Version))
		case set:
			parts = append(parts, fmt.Sprintf("set(%s, %d, version %d)", names[s.Key], s.Value, s.Version))
		case create:
			parts = append(parts, fmt.Sprintf("create(%d)", s.Value))
		}
	}
	result := string(heard.Outcome)
	if heard.Outcome == done {
		result = fmt.Sprint(heard.Numbers)
	} else if heard.Outcome == badVersion {
		result += fmt.Sprintf(" in step %d", heard.Failed)
	}
	return strings.Join(parts, " ") + " -> " + result
}
