// SPDX-License-Identifier: Apache-2.0
// A member of a share group on franz-go: worker BOOTSTRAP. See worker.py.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func verdict(number int, deliveries int32) kgo.AckStatus {
	switch {
	case number%10 == 3:
		return kgo.AckReject
	case number%100 == 99 || (number%10 == 7 && deliveries == 1):
		return kgo.AckRelease
	}
	return kgo.AckAccept
}

func main() {
	var lock sync.Mutex
	confirmed := map[int32]bool{} // by partition: no acknowledgement since the last poll has failed
	note := func(_ *kgo.Client, results kgo.ShareAckResults) {
		lock.Lock()
		defer lock.Unlock()
		for _, result := range results {
			ok, seen := confirmed[result.Partition]
			confirmed[result.Partition] = result.Err == nil && (ok || !seen)
		}
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(os.Args[1], ",")...), kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"),
		kgo.ShareMaxRecords(20), kgo.ShareAckCallback(note), kgo.FetchMaxWait(100*time.Millisecond), kgo.MetadataMinAge(time.Second))
	must(err)
	for ctx := context.Background(); ; {
		jobs := client.PollFetches(ctx).Records()
		polled := time.Now().UnixMilli()
		time.Sleep(20 * time.Millisecond)
		var accepting []*kgo.Record
		for _, job := range jobs {
			number, err := strconv.Atoi(string(job.Value))
			must(err)
			ack := verdict(number, job.DeliveryCount())
			if ack == kgo.AckAccept {
				fmt.Println("accepting", number)
				accepting = append(accepting, job)
			}
			job.Ack(ack)
		}
		must(client.FlushAcks(ctx))
		lock.Lock()
		for _, job := range accepting {
			if confirmed[job.Partition] {
				fmt.Println("accepted", string(job.Value), job.DeliveryCount(), polled, time.Now().UnixMilli())
			}
		}
		clear(confirmed)
		lock.Unlock()
	}
}
