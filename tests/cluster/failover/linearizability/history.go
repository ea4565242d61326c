// SPDX-License-Identifier: Apache-2.0
// Reads a recorded history: JSON lines of invocations and what became of them, into operations by topic name.
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"sort"
)

const forever = math.MaxInt64 // when an operation returned that never did

// line is one line of the file. Lines without a key are remarks (what the nemesis did) and not checked.
type line struct {
	Op      int    `json:"op"`      // number of the operation: the same in both of its lines
	Process string `json:"process"` // who
	Type    string `json:"type"`    // invoke, ok, fail (surely not carried out), info (nobody knows)
	F       string `json:"f"`       // what, as in request
	Key     string `json:"key"`     // topic name
	Time    int64  `json:"time"`    // nanoseconds of one monotonic clock
	Repeats bool   `json:"repeats"` // it may have been carried out more than once before it was answered
	Value   struct {
		Outcome    string `json:"outcome"`
		ID         string `json:"id"`
		Partitions int    `json:"partitions"`
		Value      string `json:"value"`
	} `json:"value"`
}

// operation is a call with its answer.
type operation struct {
	number   int    // line.Op
	process  string // who
	in       request
	out      answer
	call     int64 // when it was sent
	back     int64 // when it was answered; forever
	extra    bool  // a possible repetition of another operation
	complete bool  // it was answered
}

// repetitions says how often a broker may have sent the request again. As in Kafka, it does so whenever it loses the controller.
func repetitions(o *operation) int {
	const failoverNs = 500e6
	if o.back-o.call > failoverNs {
		return 2
	}
	return 1
}

// dropUnseen leaves out settings of unknown outcome whose value nobody ever read: with or without them the history is as legal.
func dropUnseen(ops []operation) []operation {
	seen := map[string]bool{}
	for _, o := range ops {
		if o.in.f == "read" {
			seen[o.out.value] = true
		}
	}
	var kept []operation
	for _, o := range ops {
		if o.in.f != "set" || o.out.outcome != "info" || seen[o.in.value] {
			kept = append(kept, o)
		}
	}
	return kept
}

func parse(from io.Reader) (map[string][]operation, error) {
	open := map[int]*operation{}
	keys := map[int]string{}
	byKey := map[string][]operation{}
	scanner := bufio.NewScanner(from)
	scanner.Buffer(make([]byte, 1<<16), 1<<24)
	for number := 1; scanner.Scan(); number++ {
		var l line
		if err := json.Unmarshal(scanner.Bytes(), &l); err != nil {
			return nil, fmt.Errorf("line %d: %v", number, err)
		}
		if l.Key == "" {
			continue
		}
		if l.Type == "invoke" {
			if open[l.Op] != nil {
				return nil, fmt.Errorf("line %d: operation %d begins twice", number, l.Op)
			}
			open[l.Op] = &operation{number: l.Op, process: l.Process, call: l.Time, back: forever, out: answer{outcome: "info"},
				in: request{f: l.F, parts: l.Value.Partitions, value: l.Value.Value}}
			keys[l.Op] = l.Key
			continue
		}
		o := open[l.Op]
		if o == nil {
			return nil, fmt.Errorf("line %d: operation %d ends and never began", number, l.Op)
		}
		if l.Time < o.call {
			return nil, fmt.Errorf("line %d: operation %d ends before it began", number, l.Op)
		}
		delete(open, l.Op)
		reads := o.in.f == "read" || o.in.f == "probe"
		switch {
		case l.Type == "ok":
			o.complete, o.back = true, l.Time
			o.out = answer{outcome: l.Value.Outcome, id: l.Value.ID, parts: l.Value.Partitions, value: l.Value.Value}
			byKey[l.Key] = append(byKey[l.Key], *o)
			for n := 0; l.Repeats && !reads && n < repetitions(o); n++ {
				byKey[l.Key] = append(byKey[l.Key], operation{number: o.number, process: o.process, in: o.in, call: o.call, back: o.back,
					out: answer{outcome: "info", maybe: true}, extra: true})
			}
		case l.Type == "info" && !reads:
			byKey[l.Key] = append(byKey[l.Key], *o)
			if l.Repeats {
				byKey[l.Key] = append(byKey[l.Key], operation{number: o.number, process: o.process, in: o.in, call: o.call, back: forever,
					out: answer{outcome: "info", maybe: true}, extra: true})
			}
		case l.Type == "info" || l.Type == "fail":
		default:
			return nil, fmt.Errorf("line %d: no such type of line: %q", number, l.Type)
		}
	}
	for n, o := range open { // the recorder ended first
		if o.in.f != "read" && o.in.f != "probe" {
			byKey[keys[n]] = append(byKey[keys[n]], *o)
		}
	}
	for key := range byKey {
		byKey[key] = dropUnseen(byKey[key])
		ops := byKey[key]
		sort.SliceStable(ops, func(a, b int) bool {
			if ops[a].call != ops[b].call {
				return ops[a].call < ops[b].call
			}
			return ops[a].number < ops[b].number
		})
	}
	return byKey, scanner.Err()
}
