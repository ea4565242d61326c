// SPDX-License-Identifier: Apache-2.0
// The cases of test_logins.py for KafkaJS.
const fs = require('fs');
const { Kafka, logLevel } = require('kafkajs');

async function attempt({ server, ca, mechanism, user, secret, topic }) {
  const sasl = { mechanism, username: user, password: secret, oauthBearerProvider: async () => ({ value: secret }) };
  const kafka = new Kafka({ brokers: [server], ssl: { ca: [fs.readFileSync(ca)] }, sasl, connectionTimeout: 20000, logLevel: logLevel.NOTHING });
  const producer = kafka.producer({ retry: { retries: 1 } });
  const consumer = kafka.consumer({ groupId: topic, maxWaitTimeInMs: 100 });
  try {
    await producer.connect();
    await producer.send({ topic, messages: [{ value: 'ok' }] });
    await consumer.connect();
    await consumer.subscribe({ topic, fromBeginning: true });
    return await new Promise((resolve) => consumer.run({ eachMessage: async ({ message }) => resolve(`${message.value}`) }));
  } finally {
    await Promise.all([producer.disconnect(), consumer.disconnect()]);
  }
}

async function main() {
  for (const line of fs.readFileSync(0, 'utf8').split('\n')) {
    fs.writeSync(1, `${await attempt(JSON.parse(line)).catch((error) => `${error.name}: ${error.message}`)}\n`);
  }
  process.exit(0);
}
main();
