// SPDX-License-Identifier: Apache-2.0
// The cases of test_logins.py for a Go library: login franz-go|sarama.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/IBM/sarama"
	krbclient "github.com/jcmturner/gokrb5/v8/client"
	krbconfig "github.com/jcmturner/gokrb5/v8/config"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/kerberos"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	xdg "github.com/xdg-go/scram"
)

type testCase struct{ Server, CA, Mechanism, User, Secret, Topic string }

func (c testCase) trust() *tls.Config {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(must(os.ReadFile(c.CA)))
	return &tls.Config{RootCAs: roots}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func realm() *krbconfig.Config {
	return must(krbconfig.Load(os.Getenv("KRB5_CONFIG")))
}

func withFranz(c testCase) any {
	tickets := func(context.Context) *krbclient.Client {
		return krbclient.NewWithKeytab(c.User, realm().LibDefaults.DefaultRealm, must(keytab.Load(c.Secret)), realm())
	}
	mechanism := map[string]sasl.Mechanism{
		"PLAIN":         plain.Auth{User: c.User, Pass: c.Secret}.AsMechanism(),
		"SCRAM-SHA-256": scram.Auth{User: c.User, Pass: c.Secret}.AsSha256Mechanism(),
		"SCRAM-SHA-512": scram.Auth{User: c.User, Pass: c.Secret}.AsSha512Mechanism(),
		"OAUTHBEARER":   oauth.Auth{Token: c.Secret}.AsMechanism(),
		"GSSAPI":        kerberos.Auth{ClientFn: tickets, Service: "kafka"}.AsMechanism(),
	}[c.Mechanism]
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Server), kgo.DialTLSConfig(c.trust()), kgo.SASL(mechanism), kgo.ConsumeTopics(c.Topic))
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

// sarama leaves SCRAM and the source of tokens to its caller.
type scramLogin struct {
	*xdg.ClientConversation
	hash xdg.HashGeneratorFcn
}

func (s *scramLogin) Begin(user, password, authorizationID string) error {
	s.ClientConversation = must(s.hash.NewClient(user, password, authorizationID)).NewConversation()
	return nil
}

func (c testCase) Token() (*sarama.AccessToken, error) {
	return &sarama.AccessToken{Token: c.Secret}, nil
}

func withSarama(c testCase) any {
	config := sarama.NewConfig()
	config.Producer.Return.Successes, config.Metadata.Retry.Max = true, 0
	config.Net.TLS.Enable, config.Net.TLS.Config = true, c.trust()
	login := &config.Net.SASL
	login.Enable, login.Mechanism, login.User, login.Password, login.TokenProvider = true, sarama.SASLMechanism(c.Mechanism), c.User, c.Secret, c
	login.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient {
		return &scramLogin{hash: map[string]xdg.HashGeneratorFcn{"SCRAM-SHA-256": xdg.SHA256, "SCRAM-SHA-512": xdg.SHA512}[c.Mechanism]}
	}
	login.GSSAPI = sarama.GSSAPIConfig{AuthType: sarama.KRB5_KEYTAB_AUTH, KeyTabPath: c.Secret, KerberosConfigPath: os.Getenv("KRB5_CONFIG"),
		ServiceName: "kafka", Username: c.User, Realm: realm().LibDefaults.DefaultRealm}
	client, err := sarama.NewClient([]string{c.Server}, config)
	if err != nil {
		return err
	}
	defer client.Close()
	producer := must(sarama.NewSyncProducerFromClient(client))
	defer producer.Close()
	if _, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: c.Topic, Value: sarama.StringEncoder("ok")}); err != nil {
		return err
	}
	partition, err := must(sarama.NewConsumerFromClient(client)).ConsumePartition(c.Topic, 0, sarama.OffsetOldest)
	if err != nil {
		return err
	}
	defer partition.Close()
	return string((<-partition.Messages()).Value)
}

func main() {
	attempt := map[string]func(testCase) any{"franz-go": withFranz, "sarama": withSarama}[os.Args[1]]
	var c testCase
	for input := json.NewDecoder(os.Stdin); input.Decode(&c) == nil; {
		fmt.Printf("%s\n", strings.ReplaceAll(fmt.Sprint(attempt(c)), "\n", " "))
	}
}
