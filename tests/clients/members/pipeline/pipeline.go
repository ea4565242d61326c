// SPDX-License-Identifier: Apache-2.0
// A consume-transform-produce worker on franz-go: pipeline BOOTSTRAP TRANSACTIONAL-ID. See pipeline.py.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	ctx, id := context.Background(), os.Args[2]
	session, err := kgo.NewGroupTransactSession(kgo.SeedBrokers(strings.Split(os.Args[1], ",")...),
		kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Second), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ConsumerGroup("pipeline"), kgo.ConsumeTopics("input"), kgo.RequireStableFetchOffsets(),
		kgo.SessionTimeout(6*time.Second), kgo.HeartbeatInterval(300*time.Millisecond), kgo.MetadataMinAge(time.Second))
	must(err)
	for {
		var results []*kgo.Record
		session.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			results = append(results, &kgo.Record{Topic: "output", Partition: r.Partition, Value: append([]byte("done-"), r.Value...)})
		})
		if len(results) == 0 {
			continue
		}
		must(session.Begin())
		must(session.ProduceSync(ctx, results...).FirstErr())
		time.Sleep(100 * time.Millisecond)
		committed, err := session.End(ctx, kgo.TryCommit)
		must(err)
		if committed {
			fmt.Println("committed")
		}
	}
}
