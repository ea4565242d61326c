// SPDX-License-Identifier: Apache-2.0
// Starts the image with Testcontainers for Node, prints its address, and stops it when standard input ends.
import { text } from "node:stream/consumers";
import * as module from "@testcontainers/kafka";

// The module has no option that publishes ports on loopback only.
class KafkaContainer extends module.KafkaContainer {
  async beforeContainerCreated() {
    await super.beforeContainerCreated();
    for (const binding of Object.values(this.hostConfig.PortBindings).flat()) binding.HostIp = "127.0.0.1";
  }
}

const kafka = await new KafkaContainer("kraft:0.8.0").start();
const servers = `${kafka.getHost()}:${kafka.getMappedPort(9093)}`;
console.log("servers", servers);
await text(process.stdin);
await kafka.stop();
