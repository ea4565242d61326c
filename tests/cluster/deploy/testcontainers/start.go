// SPDX-License-Identifier: Apache-2.0
// Starts the image with Testcontainers for Go, prints its address, and stops it when standard input ends.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"

	docker "github.com/docker/docker/api/types/container"
	"github.com/docker/go-connections/nat"
	"github.com/testcontainers/testcontainers-go"
	"github.com/testcontainers/testcontainers-go/modules/kafka"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	ctx := context.Background()
	var options []testcontainers.ContainerCustomizer
	options = append(options, testcontainers.WithHostConfigModifier(func(host *docker.HostConfig) {
		host.PortBindings = nat.PortMap{"9093/tcp": {{HostIP: "127.0.0.1"}}}
	}))
	container, err := kafka.Run(ctx, "kraft:0.8.0", options...)
	check(err)
	servers, err := container.Brokers(ctx)
	check(err)
	fmt.Println("servers", servers[0])
	_, err = io.ReadAll(os.Stdin)
	check(err)
	check(container.Terminate(ctx))
}
