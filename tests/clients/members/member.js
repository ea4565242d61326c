// SPDX-License-Identifier: Apache-2.0
// A group member in KafkaJS: member.js BOOTSTRAP TOPIC GROUP. See member.py.
const fs = require('fs');
const { Kafka } = require('kafkajs');

const [bootstrap, topic, groupId] = process.argv.slice(2);
const logCreator = () => ({ log }) => console.error(JSON.stringify(log));
const consumer = new Kafka({ brokers: bootstrap.split(','), logCreator })
  .consumer({ groupId, sessionTimeout: 6000, heartbeatInterval: 300, maxWaitTimeInMs: 300 });

async function main() {
  process.on('SIGTERM', () => consumer.disconnect().then(() => process.exit(0)));
  await consumer.connect();
  await consumer.subscribe({ topic, fromBeginning: true });
  await consumer.run({ eachMessage: async ({ message }) => fs.writeSync(1, `${message.value}\n`) });
}
main();
