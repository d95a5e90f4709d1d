package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
)

const a, b = 0, 1

var lost = answer{Outcome: unknown}

func put(key, value, version int) step { return step{set, key, value, version} }
func push(value int) step              { return step{create, queue, value, anyVersion} }
func gave(numbers ...int) answer       { return answer{Outcome: done, Numbers: numbers} }
func failed(index int) answer          { return answer{Outcome: badVersion, Failed: index} }

func wrote(call, returned int64, heard answer, steps ...step) operation {
	return operation{Call: call, Return: returned, Steps: steps, Answer: heard}
}

func saw(call, returned int64, key, value, version int) operation {
	return wrote(call, returned, answer{Outcome: done, Value: value, Numbers: []int{version}}, step{Kind: read, Key: key})
}

func expect(t *testing.T, want porcupine.CheckResult, histories map[string][]operation) {
	for name, history := range histories {
		if got := porcupine.CheckOperationsTimeout(model, forPorcupine(history), patience); got != want {
			t.Errorf("%s: %s, not %s", name, got, want)
		}
	}
}

func TestGoodHistoriesPass(t *testing.T) {
	expect(t, porcupine.Ok, map[string][]operation{
		"a read sees an earlier write":      {wrote(1, 2, gave(1), put(a, 7, 0)), saw(3, 4, a, 7, 1), saw(5, 6, b, 0, 0)},
		"reads during a write see old, new": {wrote(1, 9, gave(1), put(a, 7, 0)), saw(2, 3, a, 0, 0), saw(4, 5, a, 7, 1)},
		"one of two versioned writes wins":  {wrote(1, 4, failed(0), put(a, 7, 0)), wrote(2, 3, gave(1), put(a, 8, 0))},
		"concurrent creates in any order":   {wrote(1, 4, gave(1), push(7)), wrote(2, 3, gave(0), push(8)), saw(5, 6, queue, 7, 2)},
		"a multi is done": {
			wrote(1, 2, gave(0, 0, 1), step{check, a, 0, 0}, push(7), put(b, 8, anyVersion)), saw(3, 4, b, 8, 1), saw(5, 6, queue, 7, 1),
		},
		"a failed multi uses no number":   {wrote(1, 2, failed(1), push(7), put(a, 8, 5)), wrote(3, 4, gave(0), push(9))},
		"an unknown write never happens":  {wrote(1, 2, lost, put(a, 7, 0)), saw(3, 4, a, 0, 0)},
		"an unknown write happens late":   {wrote(1, 2, lost, put(a, 7, 0)), saw(3, 4, a, 0, 0), saw(5, 6, a, 7, 1)},
		"an unknown write cannot succeed": {wrote(1, 2, lost, put(a, 7, 5)), saw(3, 4, a, 0, 0)},
		"an unknown create takes a number": {
			wrote(1, 2, lost, push(7)), wrote(3, 4, gave(1), push(8)),
		},
	})
}

func TestBadHistoriesFail(t *testing.T) {
	expect(t, porcupine.Illegal, map[string][]operation{
		"a stale read":                     {wrote(1, 2, gave(1), put(a, 7, 0)), saw(3, 4, a, 0, 0)},
		"a stale list":                     {wrote(1, 2, gave(0), push(7)), saw(3, 4, queue, 0, 0)},
		"reads go back":                    {wrote(1, 9, gave(1), put(a, 7, 0)), saw(2, 3, a, 7, 1), saw(4, 5, a, 0, 0)},
		"a value that nobody wrote":        {wrote(1, 2, gave(1), put(a, 7, 0)), saw(3, 4, a, 8, 1)},
		"both versioned writes win":        {wrote(1, 4, gave(1), put(a, 7, 0)), wrote(2, 3, gave(2), put(a, 8, 0))},
		"the right version is refused":     {wrote(1, 2, failed(0), put(a, 7, 0))},
		"a refused write is seen":          {wrote(1, 2, failed(0), put(a, 7, 5)), saw(3, 4, a, 7, 1)},
		"a number is given twice":          {wrote(1, 4, gave(0), push(7)), wrote(2, 3, gave(0), push(8))},
		"numbers against the time":         {wrote(1, 2, gave(1), push(7)), wrote(3, 4, gave(0), push(8))},
		"a check is ignored":               {wrote(1, 2, gave(0, 1), step{check, a, 0, 5}, put(b, 7, 0))},
		"a multi blames the wrong step":    {wrote(1, 2, failed(0), put(a, 7, 0), put(b, 8, 5))},
		"a failed multi leaves a trace":    {wrote(1, 2, failed(1), put(a, 7, 0), put(b, 8, 5)), saw(3, 4, a, 7, 1)},
		"half of a multi is seen":          {wrote(1, 9, gave(1, 1), put(a, 7, 0), put(b, 8, 0)), saw(2, 3, a, 7, 1), saw(4, 5, b, 0, 0)},
		"half of an unknown multi is seen": {wrote(1, 2, lost, put(a, 7, 0), put(b, 8, 0)), saw(3, 4, a, 7, 1), saw(5, 6, b, 0, 0)},
		"an unknown write is early":        {saw(1, 2, a, 7, 1), wrote(3, 4, lost, put(a, 7, 0))},
		"an unknown write is undone":       {wrote(1, 2, lost, put(a, 7, 0)), saw(3, 4, a, 7, 1), saw(5, 6, a, 0, 0)},
		"an unknown write is done twice":   {wrote(1, 2, lost, put(a, 7, anyVersion)), saw(3, 4, a, 7, 2)},
		"an unknown write ignores version": {wrote(1, 2, lost, put(a, 7, 5)), saw(3, 4, a, 7, 1)},
	})
}

// rich has all that a history needs to count: each kind of request, reads through the observer, and enough answers.
func rich() []operation {
	history := []operation{
		wrote(1, 2, gave(1), put(a, 7, 0)), wrote(3, 4, gave(0), push(8)), wrote(5, 6, gave(0, 1), step{check, a, 0, 1}, put(b, 9, 0)),
	}
	for at := int64(10); len(history) < fewestAnswers; at += 2 {
		op := saw(at, at+1, a, 7, 1)
		op.Server = "observer"
		history = append(history, op)
	}
	return history
}

var during = fault{Begin: 20, End: 30, About: "a partition"}

func TestOnlyARichHistoryCounts(t *testing.T) {
	noMulti := rich()
	noMulti[2] = saw(5, 6, a, 7, 1)
	for name, c := range map[string]struct {
		history        []operation
		fault          fault
		observer, want string
	}{
		"rich":        {rich(), during, "observer", "linearizable"},
		"stale":       {append(rich(), saw(900, 901, b, 0, 0)), during, "observer", "illegal"},
		"empty":       {nil, during, "observer", "thin"},
		"short":       {append(rich()[:fewestAnswers-1], wrote(1, 2, lost, push(1))), during, "observer", "thin"},
		"no fault":    {rich(), fault{}, "observer", "thin"},
		"late fault":  {rich(), fault{Begin: 900, End: 901}, "observer", "thin"},
		"no observer": {rich(), during, "another", "thin"},
		"no multi":    {noMulti, during, "observer", "thin"},
	} {
		if got := judge(c.history, c.fault, c.observer, patience); got.Verdict != c.want {
			t.Errorf("%s: %+v, not %s", name, got, c.want)
		}
	}
}

func TestUnknownWritesWithOldVersionsCostLittle(t *testing.T) {
	history := append(rich(), saw(900, 901, b, 0, 0))
	for i := 0; i < 60; i++ {
		history = append(history, wrote(7, 8, lost, put(a, 100+i, 0)))
	}
	expect(t, porcupine.Illegal, map[string][]operation{"a stale read after 60 of them": history})
}

func TestATimeoutIsNoPass(t *testing.T) {
	// Any 30 of the 60 writes could have been done, and none explains the value.
	history := append(rich(), saw(900, 901, b, 1, 31))
	for i := 0; i < 60; i++ {
		history = append(history, wrote(7, 8, lost, put(b, 100+i, anyVersion)))
	}
	if got := judge(history, during, "observer", 20*time.Millisecond); got.Verdict != "timeout" {
		t.Errorf("%+v", got)
	}
}

func TestAFailureLeavesItsHistoryAndAPicture(t *testing.T) {
	stem := filepath.Join(t.TempDir(), "7")
	if err := keep(stem, append(rich(), saw(900, 901, b, 0, 0), wrote(7, 8, lost, push(1))), during, patience); err != nil {
		t.Fatal(err)
	}
	for extension, part := range map[string]string{".jsonl": `"Call":900`, ".html": "read(b)"} {
		if text := string(must(os.ReadFile(stem + extension))); !strings.Contains(text, part) || !strings.Contains(text, during.About) {
			t.Errorf("%s lacks %s or the fault", extension, part)
		}
	}
}
