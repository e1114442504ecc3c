// Usage: node queue.mjs HOST PORT PORT. One MQTT broker's store queues large messages, while another's keeps reading the
// queue, as it does for a subscriber that reconnects. The reader drops an id whose message it cannot find.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import persistence from "aedes-persistence-redis";

const [host, ...ports] = process.argv.slice(2);
const [writer, reader] = ports.slice(0, 2).map((port) => persistence({ host, port: Number(port) }));
const MESSAGES = 200;
const PACKET = { cmd: "publish", topic: "large", qos: 1, payload: randomBytes(300_000), brokerId: "writer" };

const enqueue = (clientId, brokerCounter) =>
  new Promise((resolve, reject) => {
    writer.outgoingEnqueue({ clientId }, { ...PACKET, brokerCounter }, (error) => (error ? reject(error) : resolve()));
  });

const queuedFor = (id) =>
  new Promise((resolve, reject) => {
    const packets = [];
    const stream = reader.outgoingStream({ id }).on("error", reject);
    stream.on("data", (packet) => packets.push(packet)).on("end", () => resolve(packets));
  });

async function isDelivered(number) {
  const id = `subscriber-${number}`;
  const write = { isDone: false };
  void enqueue(id, number).then(() => {
    write.isDone = true;
  });
  while (!write.isDone) await queuedFor(id);
  const [packet] = await queuedFor(id);
  return packet?.payload.equals(PACKET.payload) === true;
}

const lost = [];
for (let number = 1; number <= MESSAGES; number += 1) if (!(await isDelivered(number))) lost.push(number);
assert.equal(lost.length, 0, `lost: ${lost.join(" ")}`);
console.log(`ok: ${MESSAGES} large messages`);
process.exit(0);
