// SPDX-License-Identifier: Apache-2.0
// A group member in one of the Go clients: member franz-go|sarama BOOTSTRAP TOPIC GROUP. See member.py.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kgo"
)

const session, interval = 6 * time.Second, 300 * time.Millisecond

func runFranz(ctx context.Context, brokers []string, topic, group string) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic),
		kgo.SessionTimeout(session), kgo.HeartbeatInterval(interval), kgo.AutoCommitInterval(interval))
	if err != nil {
		return err
	}
	defer client.Close()
	for ctx.Err() == nil {
		fetches := client.PollFetches(ctx)
		fetches.EachError(func(_ string, _ int32, err error) { log.Print(err) })
		fetches.EachRecord(func(r *kgo.Record) { fmt.Printf("%s\n", r.Value) })
	}
	return nil
}

type printer struct{}

func (printer) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (printer) Cleanup(sarama.ConsumerGroupSession) error { return nil }
func (printer) ConsumeClaim(s sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for m := range claim.Messages() {
		fmt.Printf("%s\n", m.Value)
		s.MarkMessage(m, "")
	}
	return nil
}

func runSarama(ctx context.Context, brokers []string, topic, group string) error {
	config := sarama.NewConfig()
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	config.Consumer.Group.Session.Timeout = session
	config.Consumer.Group.Heartbeat.Interval = interval
	consumer, err := sarama.NewConsumerGroup(brokers, group, config)
	if err != nil {
		return err
	}
	for ctx.Err() == nil {
		if err := consumer.Consume(ctx, []string{topic}, printer{}); err != nil {
			log.Print(err)
			time.Sleep(interval)
		}
	}
	return consumer.Close()
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	run := runFranz
	if os.Args[1] == "sarama" {
		run = runSarama
	}
	if err := run(ctx, strings.Split(os.Args[2], ","), os.Args[3], os.Args[4]); err != nil {
		log.Fatal(err)
	}
}
