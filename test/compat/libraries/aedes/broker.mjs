// Usage: node broker.mjs HOST PORT PORT. One MQTT broker queues large messages for a subscriber that keeps reconnecting
// to another broker. That one drops a queued id whose message it cannot find.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import Aedes from "aedes";
import persistence from "aedes-persistence-redis";
import { connect, connectAsync } from "mqtt";

const [host, ...ports] = process.argv.slice(2);
const MESSAGES = 200;
const DRAIN_MS_MAX = 30_000;
const SESSION = { clientId: "subscriber", clean: false, reconnectPeriod: 0 };

async function startBroker(port) {
  const stored = persistence({ host, port: Number(port) });
  const server = createServer({ noDelay: true }, new Aedes({ persistence: stored }).handle).listen(0, "127.0.0.1");
  await Promise.all([once(server, "listening"), once(stored, "ready")]);
  return `mqtt://127.0.0.1:${server.address().port}`;
}

const reading = await startBroker(ports[1]);
const subscriber = await connectAsync(reading, SESSION);
await subscriber.subscribeAsync("large/#", { qos: 1 });
await subscriber.endAsync();
// The brokers share only the store, from which this one loads the subscription.
const publisher = await connectAsync(await startBroker(ports[0]));

const received = new Set();
let deadlineMs = Number.POSITIVE_INFINITY;

async function publish() {
  const payload = randomBytes(300_000);
  for (let at = 0; at < MESSAGES; at += 1) {
    await publisher.publishAsync(`large/${at}`, payload, { qos: 1 });
    await sleep(50);
  }
  deadlineMs = performance.now() + DRAIN_MS_MAX;
}

async function receive() {
  while (received.size < MESSAGES && performance.now() < deadlineMs) {
    const client = connect(reading, SESSION).on("message", (topic) => received.add(topic));
    await once(client, "connect");
    await sleep(Number.isFinite(deadlineMs) ? 3_000 : 50);
    await client.endAsync();
  }
}

await Promise.all([publish(), receive()]);
assert.equal(received.size, MESSAGES);
console.log(`ok: ${MESSAGES} large messages`);
process.exit(0);
