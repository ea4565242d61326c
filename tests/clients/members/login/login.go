// SPDX-License-Identifier: Apache-2.0
// The cases of test_logins.py for franz-go.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

type testCase struct{ Server, CA, Mechanism, User, Secret, Topic string }

func attempt(c testCase) any {
	pem, err := os.ReadFile(c.CA)
	if err != nil {
		return err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(pem)
	mechanism := map[string]sasl.Mechanism{
		"PLAIN":         plain.Auth{User: c.User, Pass: c.Secret}.AsMechanism(),
		"SCRAM-SHA-256": scram.Auth{User: c.User, Pass: c.Secret}.AsSha256Mechanism(),
		"SCRAM-SHA-512": scram.Auth{User: c.User, Pass: c.Secret}.AsSha512Mechanism(),
		"OAUTHBEARER":   oauth.Auth{Token: c.Secret}.AsMechanism(),
	}[c.Mechanism]
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Server), kgo.DialTLSConfig(&tls.Config{RootCAs: roots}), kgo.SASL(mechanism), kgo.ConsumeTopics(c.Topic))
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := client.Ping(ctx); err != nil {
		return err
	}
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: c.Topic, Value: []byte("ok")}).FirstErr(); err != nil {
		return err
	}
	fetches := client.PollFetches(ctx)
	if err := fetches.Err(); err != nil {
		return err
	}
	return string(fetches.Records()[0].Value)
}

func main() {
	var c testCase
	for input := json.NewDecoder(os.Stdin); input.Decode(&c) == nil; {
		fmt.Println(attempt(c))
	}
}
