// SPDX-License-Identifier: Apache-2.0
// Judges the operations of one topic name, and cuts the smallest illegal part out of a history that is refused.
package main

import (
	"fmt"
	"io"
	"sort"
	"time"

	"github.com/anishathalye/porcupine"
)

func judge(first state, ops []operation, limit time.Duration) porcupine.CheckResult {
	list := make([]porcupine.Operation, len(ops))
	for i, o := range ops {
		list[i] = porcupine.Operation{ClientId: i, Input: o.in, Output: o.out, Call: o.call, Return: o.back}
	}
	return porcupine.CheckOperationsTimeout(modelFrom(first), list, limit)
}

// until gives what was known at an instant: what had begun, answered only if the answer had come.
func until(ops []operation, now int64) []operation {
	var known []operation
	for _, o := range ops {
		if o.call > now {
			continue
		}
		if o.back > now {
			if o.in.f == "read" || o.in.f == "probe" {
				continue
			}
			o.back, o.complete = forever, false
			o.out = answer{outcome: "info", maybe: o.extra}
		}
		known = append(known, o)
	}
	return known
}

// changesNothing: without it an illegal history stays a fair witness, since it only asked.
func changesNothing(o operation) bool {
	switch o.in.f + " " + o.out.outcome {
	case "create exists", "probe ok", "probe exists", "delete unknown", "grow unknown", "grow invalid", "set unknown", "read absent", "read present":
		return true
	}
	return false
}

func without(ops []operation, i int) []operation {
	return append(append([]operation{}, ops[:i]...), ops[i+1:]...)
}

// cutFront drops what ended before anything else began, as long as the rest is illegal whatever the front left.
func cutFront(ops []operation, limit time.Duration) (state, []operation) {
	for i := len(ops) - 1; i > 0; i-- {
		quiet := true
		for _, o := range ops[:i] {
			quiet = quiet && o.back < ops[i].call
		}
		if quiet && judge(state{there: unclear, value: anyValue}, ops[i:], limit) == porcupine.Illegal {
			return state{there: unclear, value: anyValue}, ops[i:]
		}
	}
	return none, ops
}

// smallest shrinks an illegal history: the first instant at which it is illegal, no front and no question that does not matter.
func smallest(ops []operation, limit time.Duration) (state, []operation) {
	var ends []int64
	for _, o := range ops {
		if o.complete {
			ends = append(ends, o.back)
		}
	}
	sort.Slice(ends, func(a, b int) bool { return ends[a] < ends[b] })
	n := sort.Search(len(ends), func(i int) bool { return judge(none, until(ops, ends[i]), limit) == porcupine.Illegal })
	if n < len(ends) {
		ops = until(ops, ends[n])
	}
	first, ops := cutFront(ops, limit)
	for i := len(ops) - 1; i >= 0; i-- {
		if changesNothing(ops[i]) || ops[i].extra {
			if fewer := without(ops, i); judge(first, fewer, limit) == porcupine.Illegal {
				ops = fewer
			}
		}
	}
	return first, ops
}

func describe(o operation, from int64) string {
	what := o.in.f
	switch {
	case o.in.parts > 0:
		what = fmt.Sprintf("%s %d partitions", what, o.in.parts)
	case o.in.value != "":
		what = fmt.Sprintf("%s to %s", what, o.in.value)
	}
	end, result := "          ", o.out.outcome
	if o.back != forever {
		end = fmt.Sprintf("%10.3f", float64(o.back-from)/1e6)
	}
	if o.in.f == "read" && o.out.outcome == "present" {
		result = describeState(state{there: present, id: o.out.id, parts: o.out.parts, value: o.out.value})
	} else if o.out.id != "" {
		result += " id " + o.out.id
	}
	if o.extra {
		result = "perhaps once more"
	} else if o.out.outcome == "info" {
		result = "nobody knows"
	}
	return fmt.Sprintf("%10.3f ms to %s ms  op %-6d %-10s %-24s -> %s", float64(o.call-from)/1e6, end, o.number, o.process, what, result)
}

// check judges every topic name and tells of what is illegal; gives how many names were legal, illegal, undecided.
func check(byKey map[string][]operation, limit time.Duration, out io.Writer) (good, bad, open int) {
	var names []string
	for name := range byKey {
		names = append(names, name)
	}
	sort.Strings(names)
	for _, name := range names {
		ops := byKey[name]
		switch judge(none, ops, limit) {
		case porcupine.Ok:
			good++
		case porcupine.Unknown:
			open++
			fmt.Fprintf(out, "undecided: topic %s, %d operations, not within %v\n", name, len(ops), limit)
		default:
			bad++
			first, part := smallest(ops, limit)
			fmt.Fprintf(out, "NOT LINEARIZABLE: topic %s; %d of its %d operations, which no order explains, from the state: %s\n", name, len(part),
				len(ops), describeState(first))
			for _, o := range part {
				fmt.Fprintln(out, "  "+describe(o, part[0].call))
			}
		}
	}
	return good, bad, open
}
