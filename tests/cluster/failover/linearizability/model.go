// SPDX-License-Identifier: Apache-2.0
// One topic name as a sequential object: what each metadata operation may answer in which state, and what it leaves.
package main

import (
	"fmt"

	"github.com/anishathalye/porcupine"
)

// Does the topic exist?
const (
	absent  = 0
	present = 1
	unclear = 2 // only at the front of a part that was cut out of a history
)

const anyValue = "?" // a config value that is not known

// state is one topic name. What an operation of unknown outcome left open is filled in by the first answer that tells.
type state struct {
	there int    // absent, present, unclear
	id    string // topic id; empty: not known yet
	parts int    // partitions; 0: not known yet
	value string // the config that the clients set; empty: never set; anyValue: not known yet
}

// request is one call of a client.
type request struct {
	f     string // create, delete, grow, set, probe, read
	parts int    // create, grow: partitions asked for
	value string // set: the value
}

// answer is what came back. `outcome` of a call that nobody answered is "info".
type answer struct {
	outcome string // ok, exists, unknown, invalid, absent, present, info
	id      string // create, read
	parts   int    // read
	value   string // read
	maybe   bool   // a repetition that was perhaps carried out, perhaps not
}

var none = state{there: absent}

func fresh(id string, parts int) state {
	return state{there: present, id: id, parts: parts}
}

// certain gives the state if the topic can be there, with what is not known left open.
func (s state) certain() (state, bool) {
	switch s.there {
	case absent:
		return none, false
	case unclear:
		return state{there: present, value: anyValue}, true
	}
	return s, true
}

// carriedOut lists what an operation can leave when nobody was told how it ended.
func carriedOut(s state, in request) []state {
	if s.there == unclear {
		there, _ := s.certain()
		return append(carriedOut(none, in), carriedOut(there, in)...)
	}
	switch in.f {
	case "create":
		if s.there == absent {
			return []state{fresh("", in.parts)}
		}
	case "delete":
		return []state{none}
	case "grow":
		if s.there == present && s.parts < in.parts {
			grown := s
			grown.parts = in.parts
			if s.parts == 0 {
				return []state{s, grown}
			}
			return []state{grown}
		}
	case "set":
		if s.there == present {
			s.value = in.value
			return []state{s}
		}
	}
	return []state{s}
}

// read gives the state that agrees with what a reader saw.
func read(s state, out answer) []state {
	if out.outcome == "absent" {
		if s.there == present {
			return nil
		}
		return []state{none}
	}
	t, ok := s.certain()
	if !ok || (t.id != "" && t.id != out.id) || (t.parts != 0 && t.parts != out.parts) ||
		(t.value != anyValue && t.value != out.value) {
		return nil
	}
	return []state{{there: present, id: out.id, parts: out.parts, value: out.value}}
}

// step lists the states that an operation with this answer can leave; none: it cannot have had this answer here.
func step(s state, in request, out answer) []state {
	if out.outcome == "info" {
		after := carriedOut(s, in)
		if out.maybe {
			after = append(after, s)
		}
		return after
	}
	t, could := s.certain()
	gone := s.there != present // it can be absent
	switch in.f + " " + out.outcome {
	case "create ok":
		if gone {
			return []state{fresh(out.id, in.parts)}
		}
	case "probe ok", "delete unknown", "grow unknown", "set unknown":
		if gone {
			return []state{none}
		}
	case "create exists", "probe exists":
		if could {
			return []state{t}
		}
	case "delete ok":
		if could {
			return []state{none}
		}
	case "grow ok":
		if could && t.parts < in.parts {
			t.parts = in.parts
			return []state{t}
		}
	case "grow invalid":
		if could && (t.parts == 0 || t.parts >= in.parts) {
			return []state{t}
		}
	case "set ok":
		if could {
			t.value = in.value
			return []state{t}
		}
	case "read absent", "read present":
		return read(s, out)
	}
	return nil
}

func describeState(s state) string {
	switch s.there {
	case absent:
		return "absent"
	case unclear:
		return "anything"
	}
	return fmt.Sprintf("{id %q, partitions %d, value %q}", s.id, s.parts, s.value)
}

// modelFrom is the model for the library, beginning in the given state.
func modelFrom(first state) porcupine.Model {
	m := porcupine.NondeterministicModel{
		Init: func() []interface{} { return []interface{}{first} },
		Step: func(s, in, out interface{}) []interface{} {
			var after []interface{}
			for _, t := range step(s.(state), in.(request), out.(answer)) {
				after = append(after, t)
			}
			return after
		},
	}
	return m.ToModel()
}
