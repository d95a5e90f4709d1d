package main

// The judgement of a history, and the files that explain a failure.

import (
	"bytes"
	"encoding/json"
	"os"
	"time"

	"github.com/anishathalye/porcupine"
)

// A history with fewer answers proves nothing.
const fewestAnswers = 100

// A fault lasts from Begin to End, on the clock of the operations.
type fault struct {
	Begin, End int64
	About      string
}

// A report is the verdict on a history, with the numbers of its operations.
type report struct {
	// "linearizable", "illegal", "timeout", or "thin" if it is linearizable but proves too little.
	Verdict       string `json:"verdict"`
	Answered      int    `json:"answered"`
	Unknown       int    `json:"unknown"`
	DuringFault   int    `json:"during_fault"`
	Reads         int    `json:"reads"`
	ObserverReads int    `json:"observer_reads"`
	MovedReads    int    `json:"moved_reads"`
}

func judge(history []operation, f fault, observer string, timeout time.Duration) report {
	r, isEnough := tally(history, f, observer)
	switch result := porcupine.CheckOperationsTimeout(model, forPorcupine(history), timeout); {
	case result == porcupine.Illegal:
		r.Verdict = "illegal"
	case result != porcupine.Ok:
		r.Verdict = "timeout"
	case !isEnough || r.DuringFault == 0:
		r.Verdict = "thin"
	default:
		r.Verdict = "linearizable"
	}
	return r
}

// tally counts the operations, and tells if there are enough of each kind.
func tally(history []operation, f fault, observer string) (r report, isEnough bool) {
	succeeded := map[string]bool{}
	for _, op := range history {
		kind := op.Steps[0].Kind
		if len(op.Steps) > 1 {
			kind = "multi"
		}
		if op.Answer.Outcome == done {
			succeeded[kind] = true
		}
		count(&r.Answered, op.Answer.Outcome != unknown)
		count(&r.Unknown, op.Answer.Outcome == unknown)
		count(&r.DuringFault, op.Call < f.End && op.Return > f.Begin)
		count(&r.Reads, kind == read)
		count(&r.ObserverReads, kind == read && op.Server == observer)
		count(&r.MovedReads, op.Moved)
	}
	hasAllKinds := succeeded[read] && succeeded[set] && succeeded[create] && succeeded["multi"]
	return r, r.Answered >= fewestAnswers && r.ObserverReads > 0 && hasAllKinds
}

func count(counter *int, counts bool) {
	if counts {
		*counter++
	}
}

// keep writes STEM.jsonl with the fault and then an operation on each line, and Porcupine's picture as STEM.html.
func keep(stem string, history []operation, f fault, timeout time.Duration) error {
	var text bytes.Buffer
	lines := []any{f}
	for _, op := range history {
		lines = append(lines, op)
	}
	for _, line := range lines {
		if err := json.NewEncoder(&text).Encode(line); err != nil {
			return err
		}
	}
	if err := os.WriteFile(stem+".jsonl", text.Bytes(), 0o644); err != nil {
		return err
	}
	_, info := porcupine.CheckOperationsVerbose(model, forPorcupine(history), timeout)
	info.AddAnnotations([]porcupine.Annotation{{Tag: "fault", Start: f.Begin, End: f.End, Description: f.About}})
	return porcupine.VisualizePath(model, info, stem+".html")
}
