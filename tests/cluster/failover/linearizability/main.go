// SPDX-License-Identifier: Apache-2.0
// Says whether a recorded history of metadata operations is linearizable: linearizability [-limit SECONDS] FILE.
//
// Exit status 0: it is. 1: it is not, and the smallest illegal part of each topic name was printed. 2: it cannot be read. 3: some names
// could not be decided in time.
package main

import (
	"flag"
	"fmt"
	"os"
	"time"
)

func main() {
	limit := flag.Duration("limit", time.Minute, "longest time for one topic name")
	flag.Parse()
	if flag.NArg() != 1 {
		fmt.Fprintln(os.Stderr, "usage: linearizability [-limit DURATION] FILE")
		os.Exit(2)
	}
	file, err := os.Open(flag.Arg(0))
	if err == nil {
		defer file.Close()
		var byKey map[string][]operation
		if byKey, err = parse(file); err == nil {
			good, bad, open := check(byKey, *limit, os.Stdout)
			operations := 0
			for _, ops := range byKey {
				operations += len(ops)
			}
			fmt.Printf("topics=%d operations=%d legal=%d illegal=%d undecided=%d\n", len(byKey), operations, good, bad, open)
			switch {
			case bad > 0:
				os.Exit(1)
			case open > 0:
				os.Exit(3)
			}
			return
		}
	}
	fmt.Fprintln(os.Stderr, "linearizability:", err)
	os.Exit(2)
}
