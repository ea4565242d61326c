// SPDX-License-Identifier: Apache-2.0
// Histories that must be accepted and ones that must be refused, one fact each.
package main

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"
)

// A history in short: "a< create 3", "a> ok x" are the begin and the end of a call of process a.
func history(t *testing.T, steps ...string) map[string][]operation {
	t.Helper()
	var text bytes.Buffer
	open, f, next := map[string]int{}, map[string]string{}, 0
	for i, s := range steps {
		w := strings.Fields(s)
		who, begins := w[0][:1], w[0][1] == '<'
		if begins {
			next++
			open[who], f[who] = next, w[1]
			parts, value := 0, ""
			if len(w) > 2 && w[1] == "set" {
				value = w[2]
			} else if len(w) > 2 {
				fmt.Sscan(w[2], &parts)
			}
			fmt.Fprintf(&text, `{"op":%d,"process":"%s","type":"invoke","f":"%s","key":"t","time":%d,"value":{"partitions":%d,"value":"%s"}}`+"\n", next, who,
				w[1], i, parts, value)
			continue
		}
		kind, repeats := "ok", strings.HasSuffix(w[0], "*")
		if w[1] == "info" || w[1] == "fail" {
			kind = w[1]
		}
		id, parts, value := "", 0, ""
		if len(w) > 2 {
			id = w[2]
		}
		if len(w) > 3 {
			fmt.Sscan(w[3], &parts)
		}
		if len(w) > 4 {
			value = w[4]
		}
		fmt.Fprintf(&text, `{"op":%d,"process":"%s","type":"%s","f":"%s","key":"t","time":%d,"repeats":%v,"value":{"outcome":"%s","id":"%s","partitions":%d,"value":"%s"}}`+"\n",
			open[who], who, kind, f[who], i, repeats, w[1], id, parts, value)
	}
	byKey, err := parse(&text)
	if err != nil {
		t.Fatal(err)
	}
	return byKey
}

func accepted(t *testing.T, steps ...string) {
	t.Helper()
	var said bytes.Buffer
	if _, bad, open := check(history(t, steps...), time.Minute, &said); bad+open > 0 {
		t.Fatalf("a legal history was refused:\n%s", said.String())
	}
}

func refused(t *testing.T, steps ...string) string {
	t.Helper()
	var said bytes.Buffer
	if _, bad, _ := check(history(t, steps...), time.Minute, &said); bad == 0 {
		t.Fatal("an illegal history was accepted")
	}
	return said.String()
}

func TestACreateThatWasAnsweredIsThere(t *testing.T) {
	accepted(t, "a< create 1", "a> ok x", "b< create 1", "b> exists")
	refused(t, "a< create 1", "a> ok x", "b< create 1", "b> ok y")
	refused(t, "a< create 1", "a> ok x", "b< delete", "b> unknown")
	refused(t, "a< create 1", "a> ok x", "b< read", "b> absent")
}

func TestConcurrentCreatesHaveOneWinner(t *testing.T) {
	accepted(t, "a< create 1", "b< create 1", "a> exists", "b> ok x")
	refused(t, "a< create 1", "b< create 1", "a> ok x", "b> ok y")
	refused(t, "a< create 1", "b< create 1", "a> exists", "b> exists")
}

func TestADeleteThatWasAnsweredIsDone(t *testing.T) {
	accepted(t, "a< create 1", "a> ok x", "b< delete", "b> ok", "a< create 2", "a> ok y", "b< read", "b> present y 2")
	refused(t, "a< create 1", "a> ok x", "b< delete", "b> ok", "a< create 1", "a> exists")
	refused(t, "a< create 1", "a> ok x", "b< delete", "b> ok", "a< create 1", "a> ok y", "b< read", "b> present x 1")
}

func TestAnUnknownOutcomeMayComeAtAnyTimeAfterItsCall(t *testing.T) {
	accepted(t, "a< create 1", "a> info", "b< create 1", "b> exists")
	accepted(t, "a< create 1", "a> info", "b< create 1", "b> ok x")
	accepted(t, "a< create 1", "a> info", "b< read", "b> absent", "b< read", "b> present x 1")
	refused(t, "b< create 1", "b> exists", "a< create 1", "a> info")
	refused(t, "a< create 1", "a> info", "b< read", "b> present x 1", "b< read", "b> absent")
	refused(t, "a< create 1", "a> info", "b< read", "b> present x 1", "b< delete", "b> ok", "b< create 1", "b> exists")
}

func TestAFailureHasNoEffect(t *testing.T) {
	accepted(t, "a< create 1", "a> fail", "b< read", "b> absent")
	refused(t, "a< create 1", "a> fail", "b< create 1", "b> exists")
}

func TestPartitionsOnlyGrow(t *testing.T) {
	accepted(t, "a< create 1", "a> ok x", "a< grow 3", "a> ok", "a< grow 3", "a> invalid", "a< read", "a> present x 3")
	refused(t, "a< create 1", "a> ok x", "a< grow 3", "a> ok", "a< grow 2", "a> ok")
	refused(t, "a< create 1", "a> ok x", "a< grow 3", "a> invalid")
	refused(t, "a< create 1", "a> ok x", "a< grow 3", "a> ok", "a< read", "a> present x 1")
	accepted(t, "a< create 1", "a> ok x", "a< grow 3", "a> info", "b< read", "b> present x 1", "b< read", "b> present x 3")
	refused(t, "a< create 1", "a> ok x", "a< grow 3", "a> info", "b< read", "b> present x 3", "b< read", "b> present x 1")
}

func TestTheLastValueThatWasSetIsRead(t *testing.T) {
	accepted(t, "a< create 1", "a> ok x", "a< set 7", "a> ok", "b< read", "b> present x 1 7")
	refused(t, "a< create 1", "a> ok x", "a< set 7", "a> ok", "b< read", "b> present x 1")
	refused(t, "a< create 1", "a> ok x", "a< set 7", "a> ok", "a< set 8", "a> ok", "b< read", "b> present x 1 7")
	refused(t, "a< create 1", "a> ok x", "a< set 7", "a> ok", "a< delete", "a> ok", "a< create 1", "a> ok y", "b< read", "b> present y 1 7")
	refused(t, "a< set 7", "a> ok")
}

func TestAQuestionWithoutEffectIsHeldToTheState(t *testing.T) {
	accepted(t, "a< probe", "a> ok", "a< create 1", "a> ok x", "a< probe", "a> exists")
	refused(t, "a< create 1", "a> ok x", "b< probe", "b> ok")
	refused(t, "b< probe", "b> exists")
}

func TestARepetitionIsAllowedOnlyWhereItCanBe(t *testing.T) {
	accepted(t, "a< create 1", "a>* exists", "b< read", "b> present x 1")
	refused(t, "a< create 1", "a> exists", "b< read", "b> present x 1")
	accepted(t, "c< create 1", "c> ok w", "a< delete", "b< create 1", "b> ok x", "a>* ok", "b< read", "b> absent")
	refused(t, "c< create 1", "c> ok w", "a< delete", "b< create 1", "b> ok x", "a> ok", "b< read", "b> absent")
	refused(t, "a< delete", "a>* unknown", "b< create 1", "b> ok x", "b< read", "b> absent")
}

func TestTheSmallestPartIsShown(t *testing.T) {
	var steps []string
	for i := 0; i < 20; i++ {
		steps = append(steps, "a< create 1", fmt.Sprintf("a> ok x%d", i), "b< read", fmt.Sprintf("b> present x%d 1", i), "a< delete", "a> ok")
	}
	steps = append(steps, "a< create 1", "a> ok y", "b< delete", "b> unknown", "a< delete", "a> ok", "a< probe", "a> ok")
	said := refused(t, steps...)
	if lines := strings.Count(said, "\n"); lines != 3 || !strings.Contains(said, "2 of its 64 operations") {
		t.Fatalf("more than the two operations that disagree was shown:\n%s", said)
	}
}

func TestALineThatCannotBeIsRefused(t *testing.T) {
	for _, text := range []string{"{", `{"op":1,"key":"t","type":"ok"}`, `{"op":1,"key":"t","type":"invoke"}` + "\n" + `{"op":1,"key":"t","type":"perhaps"}`} {
		if _, err := parse(strings.NewReader(text)); err == nil {
			t.Fatalf("no error for %s", text)
		}
	}
}
